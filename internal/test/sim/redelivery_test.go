package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command/jobs"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// jobHarness pops jobs with redelivery. The campaign checks for losses; these tests cover other features.
type jobHarness struct {
	*harness
	ids map[uint64]uint64 // step.Reply.Delivery by tag
}

// jobPop is a pop on a connection of its own.
type jobPop struct {
	conn step.ConnID
	tag  uint64
}

func newJobHarness(t *testing.T, change func(*step.Config)) *jobHarness {
	s := &jobHarness{newHarness(t, change), map[uint64]uint64{}}
	t.Cleanup(s.Close)
	record := s.Router.OnReply
	s.Router.OnReply = func(r step.Reply, b []byte) {
		s.ids[r.Tag] = r.Delivery
		record(r, b)
	}
	return s
}

func (s *jobHarness) sendPop(line string) jobPop {
	in := s.requestIn(0, line)
	if in.Op == step.OpBlocking {
		in.Statements[0].Args[0].Redeliver = jobs.Declared
	} else if in.Statements[0].Script == nil {
		in = commandInput(line)
	}
	if in.Op != step.OpBlocking {
		in.Redeliver = jobs.Declared
	}
	tag := s.submit(in)
	s.conn++ // for other commands
	return jobPop{s.conn - 1, tag}
}

func (s *jobHarness) pop(answer, line string) jobPop {
	s.t.Helper()
	p := s.sendPop(line)
	s.finishSlices()
	got, _, _ := strings.Cut(s.answers[p.tag], " too many")
	require.Equal(s.t, got, answer)
	return p
}

func (s *jobHarness) tell(kind step.InputKind, p jobPop) {
	s.Router.Step(step.Input{Kind: kind, Conn: p.conn, Seq: s.ids[p.tag]})
	s.Pass(200)
}

func (s *jobHarness) setCapacity(c wire.Capacity) {
	for _, srv := range s.Servers {
		srv.Disk.Capacity = c
	}
	s.Pass(2000)
}

func TestJobsReturnInOrder(t *testing.T) {
	s := newJobHarness(t, nil)
	var jobs []string
	for i := range 2000 {
		jobs = append(jobs, fmt.Sprint(i))
	}
	s.want("2000", "rpush q "+strings.Join(jobs, " "))
	for range 500 {
		s.sendPop("lpop q 3")
		s.sendPop("rpop q")
	}
	s.want("0", "llen q")
	require.Equal(t, s.Router.Jobs().InDelivery, 2000)
	s.crash(false)
	s.want("["+strings.Join(jobs, " ")+"]", "lrange q 0 -1")
	require.Equal(t, s.Router.Jobs(), step.JobCounts{Returned: 2000})
}

func TestReturnedJobKeepsExpiry(t *testing.T) {
	s := newJobHarness(t, nil)
	s.want("[2 1]", "rpush q a b", "expire q 2")
	first, second := s.pop("a", "lpop q"), s.pop("b", "lpop q")
	s.tell(step.InClientClosed, second)
	s.want("[[b] 2]", "lrange q 0 -1", "ttl q")
	s.Pass(2000)
	s.want("1", "rpush q c")
	s.tell(step.InClientClosed, first)
	s.want("[c]", "lrange q 0 -1")
	require.Equal(t, s.Router.Jobs(), step.JobCounts{Returned: 1})
}

func TestScheduledJobFollowsSwap(t *testing.T) {
	s := newJobHarness(t, nil)
	s.want("1", "zadd z 1.5 a")
	p := s.pop("a", "eval z : redis.call('zrem', KEYS[1], 'a') return 'a'")
	s.expect("OK", swapRequest(0, 1))
	s.tell(step.InClientClosed, p)
	s.want("0", "exists z")
	s.expect("1", s.requestIn(1, "zcount z 1.5 1.5"))
}

// The script is that of Huey's scheduler. The larger set has pages.
func TestScheduledJobsReturnTogether(t *testing.T) {
	const key = "huey.schedule.a"
	const script = "eval " + key + " : local due = redis.call('zrangebyscore', KEYS[1], '-inf', 2) " +
		"redis.call('zremrangebyscore', KEYS[1], '-inf', 2) "
	for _, c := range []struct {
		end           string
		due, returned int
	}{
		{"return due", 0, 0}, {"return due", 2, 2}, {"return due", 3000, 3000},
		{"return #due", 2, 0}, {"return due[1]", 2, 0}, {"redis.call('zadd', KEYS[1], 9, 'later') return due", 2, 0},
	} {
		s := newJobHarness(t, nil)
		add := "zadd " + key + " 3 later"
		for i := range c.due {
			add += fmt.Sprint(" 1.5 job", i)
		}
		s.want(fmt.Sprint(c.due+1), add)
		s.crash(false) // the script must fetch the pages
		s.sendPop(script + c.end)
		s.Pass(1000)
		s.want("1", "zcard "+key)
		require.Equal(t, s.Router.Jobs().InDelivery, int64(c.returned))
		s.crash(false)
		s.Pass(3000)
		s.want(fmt.Sprint(c.returned), "zcount "+key+" 1.5 1.5")
	}
}

func TestKeyOfAnotherTypeSetsJobAside(t *testing.T) {
	for _, crashes := range []bool{false, true} {
		s := newJobHarness(t, nil)
		s.want("1", "rpush q a")
		p := s.pop("a", "lpop q")
		s.want("OK", "set q text")
		if crashes {
			s.crash(false)
		} else {
			s.tell(step.InClientClosed, p)
		}
		s.Pass(1000)
		require.Equal(t, s.Router.Jobs(), step.JobCounts{SetAside: 1})
		s.crash(false)
		s.want("[text [a] 1]", "get q", "lrange ds:dead:q 0 -1", "sismember ds:dead q")
	}
}

func TestJobIsDroppedIfItsDeadKeyHasAnotherTypeToo(t *testing.T) {
	s := newJobHarness(t, nil)
	logged := false
	s.OnEvent = func(e step.Event) { logged = logged || e.Kind == step.EventJobDropped }
	s.want("1", "rpush q a")
	p := s.pop("a", "lpop q")
	s.want("[OK OK]", "set q text", "set ds:dead:q text")
	s.tell(step.InClientClosed, p)
	s.Pass(1000)
	require.Equal(t, s.Router.Jobs(), step.JobCounts{Dropped: 1})
	require.Equal(t, logged, true)
}

func TestReturnAbortsWatch(t *testing.T) {
	s := newJobHarness(t, nil)
	s.want("1", "rpush q a")
	p := s.pop("a", "lpop q")
	s.submit(commandInput("watch q"))
	s.Settle()
	s.tell(step.InClientClosed, p)
	tag := s.send(true, "llen q")
	s.Settle()
	require.Equal(t, s.answers[tag], "nil")
}

func TestPopsWaitForDeliveryBudget(t *testing.T) {
	s := newJobHarness(t, func(c *step.Config) { c.JournalBudget = 1 })
	s.want("2", "rpush q a b")
	first := s.pop("a", "lpop q")
	s.pop("BUSY", "lpop q")
	blocked := s.pop("", "brpop q 0")
	s.tell(step.InReceived, first)
	require.Equal(t, s.answers[blocked.tag], "[q b]")
}

// The return waits for space and exceeds the budget, but does not keep workers from freeing that space.
func TestWorkersDrainFullStore(t *testing.T) {
	s := newJobHarness(t, func(c *step.Config) { c.JournalBudget = 1 })
	s.want("3", "rpush q a b c")
	s.Limit = step.Limit{Bytes: 1, Policy: wire.NoEviction}
	s.Router.Step(step.Input{Kind: step.InJournalSpace})
	s.setCapacity(wire.CapacityLow)
	s.tell(step.InClientClosed, s.pop("a", "lpop q"))
	s.tell(step.InReceived, s.pop("b", "lpop q"))
	s.setCapacity(wire.CapacityAvailable)
	s.want("[a c]", "lrange q 0 -1")
}

func TestPausedWorkersGetNoJob(t *testing.T) {
	s := newJobHarness(t, nil)
	first, second, all := s.pop("", "brpop q 0"), s.pop("", "brpop q 0"), jobPop{conn: step.AllConns}
	s.tell(step.InPauseJobs, first)
	s.tell(step.InPauseJobs, all)
	s.want("2", "rpush q a b")
	s.want("2", "llen q")
	s.tell(step.InResumeJobs, all)
	require.Equal(t, s.answers[first.tag]+s.answers[second.tag], "[q b]")
	s.tell(step.InResumeJobs, first)
	require.Equal(t, s.answers[first.tag], "[q a]")
}

func TestReopenedJournalReturnsJobs(t *testing.T) {
	s := newJobHarness(t, nil)
	s.want("2", "rpush q a b")
	old := s.pop("a", "lpop q")
	s.Router.HoldSync = true
	unknown := s.pop("", "lpop q")
	s.Router.Fail(s.Router.Pending())
	s.Router.HoldSync = false
	require.NoError(t, s.Router.Reopen())
	s.Pass(2000)
	require.Equal(t, s.answers[unknown.tag], "UNKNOWN")

	p := s.pop("[a b]", "lpop q 9")
	s.tell(step.InReceived, jobPop{p.conn, old.tag}) // an ID of the earlier core
	require.Equal(t, s.Router.Jobs().InDelivery, 2)
}

func TestLargeJobsPassJournalInPortions(t *testing.T) {
	const jobs, size = 16, 1 << 20
	s := newJobHarness(t, nil)
	for i := range jobs {
		s.want(fmt.Sprint(i+1), "rpush q "+strings.Repeat("j", size))
	}
	s.Router.HoldSync = true
	for range jobs {
		s.sendPop("lpop q")
	}
	s.Pass(500)
	if n := s.Router.Jobs().InDelivery; n == jobs {
		t.Errorf("%d jobs are popped during one sync", n)
	}
	s.Router.HoldSync = false
	s.Pass(1000)
	require.Equal(t, s.Router.Jobs().InDelivery, jobs)
	s.crash(false)
	s.want(fmt.Sprint(jobs), "llen q")
}

// popLargeJobs leaves more jobs unconfirmed than fit into memory. It returns their pops, and the former queue.
func popLargeJobs(t *testing.T) (s *jobHarness, pops []jobPop, queue string) {
	const size = 40 << 10
	s = newJobHarness(t, func(c *step.Config) { c.LargeBytes = 2 * size })
	var jobs []string
	for i := range 10 {
		jobs = append(jobs, fmt.Sprintf("%d bytes of %d", size, i))
		s.want(fmt.Sprint(i+1), "rpush q "+strings.Repeat(fmt.Sprint(i), size))
	}
	for i := range jobs {
		pops = append(pops, s.sendPop("lpop q"))
		s.Pass(100)
		require.Equal(t, s.Router.Jobs().InDelivery, int64(i+1))
	}
	return s, pops, "[" + strings.Join(jobs, " ") + "]"
}

func TestUnconfirmedJobsDoNotStopOtherWorkers(t *testing.T) {
	s, _, _ := popLargeJobs(t)
	s.want("2", "rpush other a b")
	s.pop("a", "lpop other")
	s.pop("[other b]", "brpop other 1")
}

func TestJobsReturnFromJournalInOrder(t *testing.T) {
	for name, interruptRead := range map[string]func(*jobHarness){
		"slow journal": func(s *jobHarness) { s.Pass(300) },
		"crash":        func(s *jobHarness) { s.Router.HoldSync = false; s.crash(false) },
		"failed journal": func(s *jobHarness) {
			s.Router.Fail(0)
			s.Router.HoldSync = false
			require.NoError(s.t, s.Router.Reopen())
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, pops, queue := popLargeJobs(t)
			s.Router.HoldSync = true
			var closes []step.Input
			for _, p := range pops {
				closes = append(closes, step.Input{Kind: step.InClientClosed, Conn: p.conn})
			}
			s.Router.Step(closes...)
			require.Equal(t, s.JobRowReads, 2) // as many as fit into LargeBytes
			interruptRead(s)
			s.Router.HoldSync = false
			s.Pass(3000)
			s.want(queue, "lrange q 0 -1")
			require.Equal(t, s.Router.Jobs(), step.JobCounts{Returned: 10})
		})
	}
}

// returnFaults make the returns of jobs fail, until the function that they return is called.
var returnFaults = map[string]func(*jobHarness) (end func()){
	"servers are down": func(s *jobHarness) func() {
		for _, srv := range s.Servers {
			srv.Kill()
		}
		s.Pass(5000)
		return func() {
			for _, srv := range s.Servers {
				require.NoError(s.t, srv.Start())
			}
		}
	},
	"store is full": func(s *jobHarness) func() {
		s.Limit = step.Limit{Bytes: 1, Policy: wire.NoEviction}
		s.Router.Step(step.Input{Kind: step.InJournalSpace})
		s.setCapacity(wire.CapacityLow)
		return func() { s.setCapacity(wire.CapacityAvailable) }
	},
}

// The outages differ by one retry, because a mistake that reverses the order is undone by the next one.
func TestRetriedJobsReturnInOrder(t *testing.T) {
	const retryMillis = 100
	for name, beginFault := range returnFaults {
		for _, c := range []struct {
			name string
			pops []string
			// closes lists the pops whose workers disconnect together. A retry lies between two lists.
			closes [][]int
		}{
			{"one end", []string{"lpop q", "lpop q", "lpop q"}, [][]int{{0, 1, 2}}},
			{"both ends", []string{"rpop q", "lpop q 2", "rpop q 2", "lpop q"}, [][]int{{2, 0, 3, 1}}},
			{"staggered", []string{"lpop q", "lpop q", "lpop q", "lpop q"}, [][]int{{1}, {3, 0}, {2}}},
		} {
			for retries := range int64(4) {
				t.Run(fmt.Sprint(name, "/", c.name, "/", retries), func(t *testing.T) {
					s := newJobHarness(t, func(c *step.Config) { c.HotBytes = 0 })
					s.want("7", "rpush q a b c d e f g")
					var pops []jobPop
					for _, line := range c.pops {
						pops = append(pops, s.sendPop(line))
						s.Settle()
					}
					jobs := s.Router.Jobs().InDelivery
					endFault := beginFault(s)
					for _, group := range c.closes {
						var closes []step.Input
						for _, i := range group {
							closes = append(closes, step.Input{Kind: step.InClientClosed, Conn: pops[i].conn})
						}
						s.Router.Step(closes...)
						s.Pass(retryMillis)
					}
					s.Pass(retries * retryMillis)
					require.Equal(t, s.Router.Jobs().Returned, 0)
					endFault()
					s.Pass(3000)
					s.want("[a b c d e f g]", "lrange q 0 -1")
					require.Equal(t, s.Router.Jobs(), step.JobCounts{Returned: jobs})
					if s.JobRowReads <= len(pops) { // each attempt reads its row
						t.Error("no return was retried")
					}
				})
			}
		}
	}
}

func TestUnreadableJobRowIsReadAgain(t *testing.T) {
	s := newJobHarness(t, nil)
	s.want("1", "rpush q a")
	p := s.pop("a", "lpop q")
	s.Router.Step(step.Input{Kind: step.InClientClosed, Conn: p.conn})
	s.Router.commit(len(s.Router.steps))
	s.Router.answers[0].Value = nil
	s.Pass(2000)
	s.want("[a]", "lrange q 0 -1")
	require.Equal(t, s.JobRowReads, 2)
}
