package sim

import (
	crand "crypto/rand"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// RaftGroup runs three routers in a World. Every member that believes it is the leader has a core, so there
// may be several. World.Router is the newest core that is not paused, or a router that is down.
//
// RaftGroup panics when an invariant of the group is violated.
type RaftGroup struct {
	World *World
	Counts
	// OnReply is called when a reply reaches its client, OnCoreEnd just before a core is discarded. During
	// both, World.Router is the core concerned.
	OnReply   func(step.Reply, []byte)
	OnCoreEnd func()

	config          raftcore.Config
	rng             *rand.Rand
	members         [raftcore.Members]*member
	victim          *member                                 // target of the latest fault
	noCore          *Router                                 // World.Router while no core runs, with the latest core's journal
	latest          *Router                                 // the core with the highest epoch so far, or noCore once it has ended
	epoch           uint64                                  // that epoch
	unreachable     [raftcore.Members]uint64                // the servers that each member cannot reach, one bit each
	links           [raftcore.Members][raftcore.Members]int // the open connection between each pair of members; 0: none
	link            int                                     // ID of the latest connection
	proposals       map[uint64]proposal                     // by number; the raft log holds only the number
	clock           int64                                   // orders requests and the starts of cores
	leaderOfTerm    map[uint64]raftcore.ID                  // the leader of each term
	maxExpiryOffset int64                                   // how far expiry time may be ahead of the monotonic clock, in milliseconds
}

// Counts holds the event counts of a RaftGroup.
type Counts struct {
	SplitBrainRequests int // requests to one core after a request to another one, while both ran
	Failovers          int
	StepDowns          int // by the watchdog
	Snapshots          int
	Wiped              int // volumes
	Refused            int // stale backups of volumes
}

// proposal is a batch of journal steps that a core proposed together.
type proposal struct {
	by    *Router
	steps []journaldisk.Step
}

// constantReader replaces the source of raft's randomness, so that all members have the same election
// timeout. They differ only in when their clocks tick. A world's history thus depends only on its seed, not
// on worlds that run in parallel.
type constantReader struct{}

func (constantReader) Read(b []byte) (int, error) {
	for i := range b {
		b[i] = 5
	}
	return len(b), nil
}

func init() { crand.Reader = constantReader{} }

// NewRaftGroup replaces the router of a world that has not started by three members with empty volumes.
func NewRaftGroup(w *World, seed uint64, failoverMillis int64) *RaftGroup {
	x := &RaftGroup{World: w, noCore: w.Router, latest: w.Router, proposals: map[uint64]proposal{}, leaderOfTerm: map[uint64]raftcore.ID{}}
	w.group, x.config = x, memberConfig
	x.config.FailoverTicks = int(failoverMillis / raftcore.TickMillis)
	x.Reseed(seed, 9)
	skewed := x.rng.IntN(2) == 0
	for n := range x.members {
		m := &member{group: x, n: n}
		m.volume = m.newVolume()
		if skewed {
			m.wallOffset = x.rng.Int64N(2*3600_000) - 3600_000
		}
		x.members[n], x.victim = m, m
	}
	return x
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

// Reseed restarts the random number generator, so that later events do not depend on earlier draws.
func (x *RaftGroup) Reseed(a, b uint64) { x.rng = rand.New(rand.NewPCG(a, b)) }

// now returns the monotonic time in milliseconds.
func (x *RaftGroup) now() int64 { return x.World.now.Mono / 1e6 }

// randomMember returns any of the members.
func (x *RaftGroup) randomMember() *member { return x.members[x.rng.IntN(len(x.members))] }

// Cores returns all running cores, including those of paused members.
func (x *RaftGroup) Cores() (cores []*Router) {
	for _, m := range x.members {
		if m.r != nil {
			cores = append(cores, m.r)
		}
	}
	return cores
}

// Accepts reports whether the router would read a request now.
func (r *Router) Accepts() bool { return r.Up() && (r.member == nil || r.member.coreRuns()) }

// IsLatest reports whether no member of a raft group knows a later state of the journal than this router.
func (r *Router) IsLatest() bool { return r.w.group == nil || r == r.w.group.latest }

// AnyLeader returns a random core that accepts requests, or nil. It may have been deposed without knowing.
func (x *RaftGroup) AnyLeader() *Router {
	cores := slices.DeleteFunc(x.Cores(), func(r *Router) bool { return !r.Accepts() })
	if len(cores) == 0 {
		return nil
	}
	return cores[x.rng.IntN(len(cores))]
}

// leader returns the serving member with the highest epoch, or nil.
func (x *RaftGroup) leader() (latest *member) {
	for _, m := range x.members {
		if m.r != nil && m.r.Up() && (latest == nil || m.epoch > latest.epoch) {
			latest = m
		}
	}
	return latest
}

// selectRouter updates World.Router. It must not be called within World.As.
func (x *RaftGroup) selectRouter() {
	w, r, epoch := x.World, x.noCore, uint64(0)
	for _, m := range x.members {
		if m.coreRuns() && m.epoch > epoch {
			r, epoch = m.r, m.epoch
		}
	}
	w.now.Wall += r.wallOffset - w.Router.wallOffset
	if w.Router = r; r.core != nil {
		r.recordLayout()
	}
}

// Act runs n random events, each as small as possible. The members' clocks drift freely meanwhile.
func (x *RaftGroup) Act(n int) {
	for range n {
		m := x.randomMember()
		switch n := x.rng.IntN(100); {
		case m.paused:
		case n < 36:
			m.deliver()
		case n < 50:
			m.pumpCore()
		case n < 96:
			x.stepServer(x.World.Servers[x.rng.IntN(len(x.World.Servers))])
		case n < 98:
			x.advanceClock()
		default:
			m.tick()
		}
		m.releaseReplies()
	}
	x.selectRouter()
}

// reaches reports whether frames pass between a server and a core, which may have stopped.
func (x *RaftGroup) reaches(s *Server, r *Router) bool {
	return x.unreachable[r.member.n]>>s.number&1 == 0 && (r.core == nil || r.member.coreRuns())
}

// dial lets a server without a link try a random leader.
func (x *RaftGroup) dial(s *Server) (connected bool) {
	if r := x.AnyLeader(); r != nil && x.reaches(s, r) {
		x.World.As(r, func() { connected = s.Connect() })
	}
	return connected
}

// stepServer runs one random event between a server and its router.
func (x *RaftGroup) stepServer(s *Server) {
	n := x.rng.IntN(7)
	if s.link == 0 && n < 2 {
		s.ClearRefusal()
		x.dial(s)
		return
	}
	if s.link == 0 || !x.reaches(s, s.router) {
		return
	}
	x.World.As(s.router, func() {
		switch n {
		case 0, 1, 2:
			s.sendLargeFrames()
			s.ReceiveSome(1 + x.rng.IntN(4))
		case 3, 4:
			s.Sync()
		default:
			s.DeliverSome(1 + x.rng.IntN(4))
		}
	})
}

// advanceClock advances the time by one tick of the cores.
func (x *RaftGroup) advanceClock() {
	var due [raftcore.Members]*Router
	for n, m := range x.members {
		if m.coreRuns() && x.World.now.Mono+step.TickInterval*1e6 >= m.r.effects.TickAt {
			due[n] = m.r
		}
	}
	x.World.tick(due[:]...)
}

// pass implements World.Pass. The members tick at the nominal rate, with some jitter: without it they would
// start their elections at the same moment, again and again.
func (x *RaftGroup) pass(millis int64) {
	for ; millis > 0; millis -= step.TickInterval {
		x.advanceClock()
		for _, m := range x.members {
			if x.now() >= m.nextTick {
				m.nextTick = x.now() + raftcore.TickMillis + step.TickInterval*(x.rng.Int64N(3)-1)
				m.tick()
				x.settleMembers()
			}
		}
		x.settle()
	}
}

// settleMembers runs the members until none has anything to do, and reports whether any had.
func (x *RaftGroup) settleMembers() (moved bool) {
	for again, events := true, 0; again; {
		again = false
		for _, m := range x.members {
			for ; m.deliver() || m.pumpCore(); events++ {
				if again, moved = true, true; events > 10*maxRounds {
					panic("sim: the members do not settle")
				}
			}
			m.releaseReplies()
		}
	}
	return moved
}

// settle implements World.Settle.
func (x *RaftGroup) settle() {
	for rounds := 0; x.runRound(); rounds++ {
		if rounds > maxRounds {
			panic("sim: the world does not settle")
		}
	}
	x.selectRouter()
}

// runRound runs one round of settle, and reports whether anything happened.
func (x *RaftGroup) runRound() (moved bool) {
	moved = x.settleMembers()
	for _, s := range x.World.Servers {
		moved = s.link == 0 && x.dial(s) || moved
		if s.link != 0 && x.reaches(s, s.router) {
			x.World.As(s.router, func() {
				moved = s.sendLargeFrames() || moved
				moved = s.receive() || moved
				moved = s.Sync() || moved
				moved = s.deliver() || moved
			})
		}
	}
	return moved
}

// StartMembers starts the members that are down, and empties the volumes that the group has refused, as an
// operator would.
func (x *RaftGroup) StartMembers() {
	for _, m := range x.members {
		switch {
		case m.raft == nil:
			m.start()
		case m.raft.Refused() != "":
			m.wipe()
		}
	}
}

// electionTicks is enough ticks, of all members together, for several elections.
const electionTicks = 300

// elect starts the members that are down, and runs only the members until one leads. The servers and the
// world's clock stand still, as they do while a single router restarts.
func (x *RaftGroup) elect() {
	x.StartMembers()
	for i := 0; i < electionTicks && x.latest == x.noCore; i++ {
		x.randomMember().tick()
		x.settleMembers()
	}
	x.selectRouter()
}

// InSync reports whether all members vote, only one has a core, and all have applied the same entries.
func (x *RaftGroup) InSync() bool {
	lead := x.leader()
	return lead != nil && len(x.Cores()) == 1 && x.allVoters() &&
		!slices.ContainsFunc(x.members[:], func(m *member) bool { return m.disk.At.Index != lead.disk.At.Index })
}

// CompareRows returns an error if a member's rows differ from the leader's. InSync must hold.
func (x *RaftGroup) CompareRows() error {
	lead := x.leader()
	for _, m := range x.members {
		for _, key := range append(m.rows.Keys(), lead.rows.Keys()...) {
			got, has := m.rows.Row(key)
			want, leaderHas := lead.rows.Row(key)
			if has != leaderHas || !slices.Equal(got, want) {
				return fmt.Errorf("member %d and the leader differ in row %q", m.n, key)
			}
		}
	}
	return nil
}

// String describes the state of each member.
func (x *RaftGroup) String() (s string) {
	for _, m := range x.members {
		if m.raft == nil {
			s += fmt.Sprintf("%d is down; ", m.n)
			continue
		}
		s += fmt.Sprintf("%d follows %d, at %d in term %d, voter %t, refused %q; ",
			m.n, m.raft.Leader(), m.disk.At.Index, m.disk.At.Term, m.isVoter(), m.raft.Refused())
	}
	return s
}
