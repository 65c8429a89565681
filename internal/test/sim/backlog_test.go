package sim

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A backlog of backlogKeys values takes six seconds on a narrowLink, or three times --away-after.
const backlogKeys = 120

var (
	narrowLink   = NetworkFaults{Until: math.MaxInt64, PerTick: 20 * step.TickInterval}
	backlogValue = strings.Repeat("v", 1000)
)

// newBacklogHarness returns a store whose servers all hold every key. It has memory for one large value.
func newBacklogHarness(t *testing.T, servers int) *harness {
	s := newHarness(t, func(c *step.Config) { c.Geometry, c.LargeBytes = placement.New(servers, servers-1, 4), 50_000 })
	s.startForEachKey("set k%d " + backlogValue)
	s.want("40000", "setrange large1 39999 x")
	s.want("40000", "setrange large2 39999 x")
	s.want("OK", "set other 1")
	s.Pass(200)
	return s
}

// startCommand sends a command as a new client, in the form that the front end would choose.
func (s *harness) startCommand(line string) uint64 {
	return s.submit((&serialWorld{harness: s}).parseRequest(line))
}

func (s *harness) startForEachKey(format string) (tags []uint64) {
	for i := range backlogKeys {
		tags = append(tags, s.startCommand(fmt.Sprintf(format, i)))
	}
	return tags
}

func (s *harness) setAllLinks(in, out NetworkFaults) {
	for _, server := range s.Servers {
		server.SetNetworkFaults(in, out)
	}
}

// awaitSuccess waits for the replies, none of which may report an outage.
func (s *harness) awaitSuccess(tags ...uint64) {
	s.t.Helper()
	for i, tag := range tags {
		s.passUntil("a reply", func() bool { _, answered := s.answers[tag]; return answered })
		switch answer := s.answers[tag]; answer {
		case "NOSERVER", "UNKNOWN", "BUSY", "LOADING":
			s.t.Fatalf("request %d of %d is answered %s", i, len(tags), answer)
		}
	}
}

func TestBacklogIsNoOutage(t *testing.T) {
	for _, load := range []string{"get k%d", "expire k%d 1000", "set k%d " + backlogValue, "rename k%d r%[1]d"} {
		for servers := 1; servers <= 2; servers++ {
			t.Run(fmt.Sprint(strings.Fields(load)[0], servers), func(t *testing.T) {
				s := newBacklogHarness(t, servers)
				links := s.Links()
				s.setAllLinks(narrowLink, narrowLink)
				tags := s.startForEachKey(load)
				s.Pass(100)
				tags = append(tags, s.startCommand("incr other"), s.submit(step.Input{Op: step.OpList}))
				s.awaitSuccess(tags...)
				require.Equal(t, s.Links(), links)
			})
		}
	}
}

// The response to a read from disk queues behind the responses to later requests.
func TestBacklogOfLaterRequests(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.setAllLinks(narrowLink, narrowLink)
	s.Servers[0].Disk.ReadMillis = 200
	overtaken := s.startCommand("get other")
	s.Pass(100)
	s.setAllLinks(NetworkFaults{}, narrowLink)
	s.Servers[0].Disk.ReadMillis = 0
	s.startForEachKey("get k%d")
	s.Settle()
	s.awaitSuccess(overtaken)
}

// Responses to heartbeats are ahead of a backlog. They alone are no progress, but they do not hide any.
func TestBacklogBehindHeartbeats(t *testing.T) {
	for _, deliversCalls := range []bool{false, true} {
		s := newBacklogHarness(t, 1)
		server := s.Servers[0]
		server.HoldOut = true
		s.Pass(s.Config.AwayMillis / 2)
		reads := s.startForEachKey("get k%d")
		for range 3 {
			s.Pass(s.Config.AwayMillis * 2 / 5)
			if deliversCalls {
				server.DeliverResponse()
				continue
			}
			server.HoldOut = false
			server.DeliverSome(1)
			server.HoldOut = true
		}
		server.HoldOut = false
		if deliversCalls {
			s.awaitSuccess(reads...)
		} else {
			s.wantAnswers("NOSERVER", reads...)
		}
	}
}

// A fetch holds memory that another one waits for. No other server could use that memory.
func TestBacklogBeforeLargeValues(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.Servers[0].Disk.ReadMillis = 700
	s.setAllLinks(NetworkFaults{}, NetworkFaults{Until: math.MaxInt64, PerTick: 2 * narrowLink.PerTick})
	first, second := s.startCommand("get large1"), s.startCommand("get large2")
	s.startForEachKey("get k%d")
	s.awaitSuccess(first, second)
}

// The responses to heartbeats and reads queue behind the chunks of a value.
func TestBacklogOfChunks(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.want("1000000", "setrange huge 999999 x")
	s.setAllLinks(NetworkFaults{}, NetworkFaults{Until: math.MaxInt64, PerTick: 250 * step.TickInterval})
	huge := s.startCommand("get huge")
	s.Pass(100)
	s.awaitSuccess(huge, s.startCommand("get other"))
}

// If the journal took over these writes, their clients would send more, and the backlog would only grow.
func TestBacklogSlowsWritersDown(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.setAllLinks(narrowLink, narrowLink)
	tags := s.startForEachKey("set k%d " + backlogValue)
	s.Pass(3000)
	s.wantAnswers("OK", tags[0])
	s.wantAnswers("", tags[backlogKeys-1])

	s.Servers[0].HoldSync = true
	s.Pass(s.Config.DeadlineMillis + 2*step.TickInterval)
	s.wantAnswers("OK", tags...)
}

func TestBacklogOfOneReplicaDelaysNoClient(t *testing.T) {
	s := newBacklogHarness(t, 2)
	s.Servers[0].SetNetworkFaults(narrowLink, narrowLink)
	tags := s.startForEachKey("set k%d " + backlogValue)
	s.Pass(s.Config.DeadlineMillis + 2*step.TickInterval)
	s.wantAnswers("OK", tags...)
}

// A short stall puts a new collection's records into the journal. The command then waits for their replay,
// which queues behind reads.
func TestBacklogBeforePages(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.Servers[0].HoldIn = true
	push := s.start("rpush list" + strings.Repeat(" "+backlogValue, 300))
	s.startForEachKey("get k%d")
	s.Pass(1000)
	s.setAllLinks(NetworkFaults{}, narrowLink)
	s.Servers[0].HoldIn = false
	s.awaitSuccess(push)
}

// The replay of the pages queues behind that of other records, and each response is in time. The command
// fails only if the replays stop.
func TestBacklogOfReplaysBeforePages(t *testing.T) {
	for _, diskHangs := range []bool{false, true} {
		s := newHarness(t, func(c *step.Config) { c.Geometry, c.RepairWindow = placement.New(1, 0, 4), 1 })
		server := s.Servers[0]
		server.HoldSync = true
		push := s.start("rpush list" + strings.Repeat(" "+backlogValue, 300))
		s.startForEachKey("set k%d v")
		s.Pass(1000)
		server.SetNetworkFaults(NetworkFaults{}, NetworkFaults{Until: math.MaxInt64, Delay: s.Config.DeadlineMillis / 2})
		server.HoldSync = false
		if !diskHangs {
			s.awaitSuccess(push)
			continue
		}
		s.Pass(s.Config.AwayMillis + s.Config.DeadlineMillis)
		s.wantAnswers("", push)
		server.HoldSync = true
		s.startCommand("set other 1") // later responses wait for its sync
		s.Pass(s.Config.AwayMillis + s.Config.DeadlineMillis)
		s.wantAnswers("BUSY", push)
	}
}

// Both disks hang. The read has turned away from the first replica when that was late, and does not return to
// it.
func TestBacklogHidesNoHungDisks(t *testing.T) {
	s := newBacklogHarness(t, 2)
	for _, server := range s.Servers {
		server.Disk.ReadMillis = 1 << 40
	}
	read := s.startCommand("get other")
	s.Pass(s.Config.DeadlineMillis + s.Config.AwayMillis + 3*step.TickInterval)
	s.wantAnswers("NOSERVER", read)
}

func TestBacklogHidesNoDeadServer(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.setAllLinks(narrowLink, narrowLink)
	last := s.startForEachKey("get k%d")[backlogKeys-1]
	s.Pass(3000)
	s.wantAnswers("", last)
	s.Servers[0].Vanish(0)
	s.Pass(s.Config.AwayMillis + step.TickInterval)
	s.wantAnswers("NOSERVER", last)
}

// One read from disk hangs, while the server responds to heartbeats and to all other requests.
func TestBacklogHidesNoLostRequest(t *testing.T) {
	for _, c := range []struct{ othersTake, failsWithin int64 }{{1, 2000}, {400, 2000}, {600, 4600}} {
		s := newBacklogHarness(t, 1)
		s.Servers[0].Disk.ReadMillis = 1 << 40
		lost := s.startCommand("get other")
		s.Pass(step.TickInterval)
		s.Servers[0].Disk.ReadMillis = c.othersTake
		for i := range c.failsWithin / 100 {
			s.startCommand(fmt.Sprint("get k", i))
			s.Pass(100)
		}
		s.wantAnswers("NOSERVER", lost)
	}
}

// The server gives up on a router that gets no CPU time, and connects again.
func TestBacklogOfStarvedRouter(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.setAllLinks(narrowLink, narrowLink)
	tags := append(s.startForEachKey("get k%d"), s.startCommand("mget other absent"), s.submit(step.Input{Op: step.OpList}))
	s.Pass(100)
	s.PauseRouter(2 * s.Config.AwayMillis)
	s.Servers[0].Disconnect()
	s.awaitSuccess(tags...)
}

// After a pause, the router needs the response to a heartbeat, which queues behind the backlog.
func TestBacklogAfterRouterPause(t *testing.T) {
	s := newBacklogHarness(t, 1)
	s.setAllLinks(narrowLink, narrowLink)
	tags := s.startForEachKey("set k%d " + backlogValue)
	s.Pass(100)
	s.PauseRouter(s.Config.AwayMillis - 300)
	s.awaitSuccess(append(tags, s.startCommand("get other"))...)
}

// A router whose every tick is late must still send its heartbeats in time.
func TestBacklogOfTicks(t *testing.T) {
	s := newBacklogHarness(t, 1)
	links := s.Links()
	s.Servers[0].Disk.ReadMillis = 4000
	read := s.startCommand("get other")
	for range 20 {
		s.PauseRouter(300)
		s.Pass(step.TickInterval)
	}
	s.awaitSuccess(read)
	require.Equal(t, s.Links(), links)
}
