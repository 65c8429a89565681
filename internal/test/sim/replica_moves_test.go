package sim

import (
	"errors"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/planted"
	"github.com/distributedstorage/ds/internal/test/require"
)

// moveTest is a world in which replicas constantly join and leave partitions, while servers and the router
// are killed and disks hang.
type moveTest struct {
	workload
	w              *World
	joins, leaves  int
	latest         placement.Change
	crashes        int // of the router
	crashCountdown int // number of events until the router is killed in the middle of a change; 0: none is planned
}

func newMoveTest(seed uint64) *moveTest {
	x := &moveTest{w: newFastWorld(5, 1)}
	x.rng = rand.New(rand.NewPCG(seed, 26))
	x.w.Config.ReadOne = seed%2 == 1
	if seed/2%4 == 1 {
		x.w.Config.TableBudget = 300 // hints collapse into dirty partitions
	}
	x.w.Router.OnReply = x.recordReply
	x.w.startAll()
	for n := range placement.Server(3) {
		x.keys = append(x.keys, x.w.KeyAt("k", 0, n))
	}
	x.w.Settle()
	return x
}

// move makes a replica of a random key join or leave.
func (x *moveTest) move() {
	r := x.w.Router
	if !r.Up() {
		return
	}
	c := placement.Change{Partition: kv.HashKey(0, x.keys[x.rng.IntN(len(x.keys))]).Partition(), Server: placement.Server(x.rng.IntN(5))}
	places := r.core.Places()
	copies := bits.OnesCount8(places[c.Partition].Used)
	c.Leaves = places.Copy(c.Partition, c.Server) >= 0
	if few := copies < 2+x.rng.IntN(2); c.Leaves == few {
		return
	}
	if r.Move(c) {
		x.latest = c
		if c.Leaves && x.rng.IntN(8) == 0 {
			x.crashDuringLeave()
		}
	}
}

// crashDuringLeave kills the router before it has synced that a replica has left. That replica's server is
// the first to reconnect.
func (x *moveTest) crashDuringLeave() {
	r := x.w.Router
	r.HoldSync = true
	for range 10 {
		x.sendCommand(r)
	}
	x.w.Settle()
	r.CutPower(0)
	x.crashes++
	r.HoldSync = false
	for _, s := range x.w.Servers {
		s.Unplugged = s.number != x.latest.Server
	}
	must(r.Start())
	x.w.Settle()
	for range 10 {
		x.sendCommand(r)
	}
	x.w.Pass(400)
	for _, s := range x.w.Servers {
		s.Unplugged = false
	}
}

// act runs one random event, or lets some time pass.
func (x *moveTest) act() {
	r := x.w.Router
	s := x.w.Servers[x.rng.IntN(len(x.w.Servers))]
	switch n := x.rng.IntN(1000); {
	case n < 120:
		if r.Up() {
			x.sendCommand(r)
		}
	case n < 360:
		s.ReceiveSome(1 + x.rng.IntN(6))
	case n < 500:
		s.Sync()
	case n < 700:
		s.DeliverSome(1 + x.rng.IntN(6))
	case n < 800:
		r.Sync()
	case n < 880:
		x.w.tick(r)
	case n < 883:
		s.Disconnect()
	case n < 893:
		s.HoldSync = !s.HoldSync && x.rng.IntN(8) == 0
	case n < 898:
		if s.store == nil {
			must(s.Start())
		} else if x.rng.IntN(8) == 0 {
			s.KillTorn(x.rng.IntN(5))
		}
	case n < 910:
		s.ClearRefusal()
		s.Connect()
	case n < 920:
		if r.core == nil {
			must(r.Start())
			r.HoldSync = false
		}
	case n < 930:
		x.w.Pass(20 * x.rng.Int64N(20))
	default:
		x.move()
	}
}

func (x *moveTest) run() error {
	r := x.w.Router
	for range 400 + x.rng.IntN(1200) {
		core, was := r.core, placement.Places{}
		if core != nil {
			was = *core.Places()
		}
		x.act()
		if x.crashCountdown--; x.crashCountdown == 0 && r.core != nil {
			r.CutPower(x.rng.IntN(5))
			x.crashes++
		}
		if core == nil || r.core != core || !x.countMoves(&was, core.Places()) {
			continue
		}
		if err := r.Audit(); err != nil {
			return err
		}
		switch n := x.rng.IntN(8); {
		case n == 0 && x.latest.Leaves:
			x.crashDuringLeave()
		case n < 2:
			x.crashCountdown = 1 + x.rng.IntN(100)
		}
	}
	r.HoldSync = false
	for _, s := range x.w.Servers {
		s.HoldSync = false
		s.ClearRefusal()
		if s.store == nil {
			must(s.Start())
		}
	}
	if r.core == nil {
		must(r.Start())
	}
	if err := x.converge(); err != nil {
		return err
	}
	for _, k := range x.keys {
		p := kv.HashKey(0, k).Partition()
		for _, s := range x.w.Servers {
			if d := s.store.Digest(p); r.core.Places().Copy(p, s.number) < 0 && d.Records > 0 {
				return fmt.Errorf("server %d has left partition %d, and keeps %d records", s.number, p, d.Records)
			}
		}
	}
	if err := x.checkHistory(x.w); err != nil {
		return err
	}
	// Commands that were still in flight may have left hints, which would be lost with the journal.
	if err := x.converge(); err != nil {
		return err
	}
	r.CutPower(4)
	r.Wipe() // the servers remember the layout
	x.w.Config.Adopt = true
	must(r.Start())
	if err := x.converge(); err != nil {
		return err
	}
	return x.checkHistory(x.w)
}

func (x *moveTest) converge() error {
	for i := 0; !x.w.Router.Convergence().Converged; i++ {
		if x.w.Pass(100); i == 600 {
			return fmt.Errorf("it does not converge: %+v", x.w.Router.Convergence())
		}
		for _, s := range x.w.Servers {
			s.ClearRefusal() // a refused server waits before it dials again
		}
	}
	x.w.Pass(1000)
	return nil
}

// countMoves counts the replicas that have joined or left between two placements, and reports whether any
// has.
func (x *moveTest) countMoves(was, is *placement.Places) bool {
	joins, leaves := x.joins, x.leaves
	for _, k := range x.keys {
		p := kv.HashKey(0, k).Partition()
		switch before, now := bits.OnesCount8(was[p].Used), bits.OnesCount8(is[p].Used); {
		case before < now:
			x.joins++
		case before > now:
			x.leaves++
		}
	}
	return x.joins+x.leaves > joins+leaves
}

func TestReplicasMove(t *testing.T) {
	joins, leaves, crashes := 0, 0, 0
	for seed := range require.Seeds(t, uint64(200)) {
		x := newMoveTest(seed)
		if err := x.run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		joins, leaves, crashes = joins+x.joins, leaves+x.leaves, crashes+x.crashes
	}
	t.Logf("%d copies have joined, %d have left, and the router was killed %d times", joins, leaves, crashes)
	if require.IsFullScale(t) && min(joins, leaves) < 300 {
		t.Error("too few moves were covered")
	}
}

func TestOnlyCleanReplicaStays(t *testing.T) { require.NoError(t, leaveBesideDirtyReplica(t)) }

// leaveBesideDirtyReplica tries to drop a key's only replica, while the other server has just lost its volume.
func leaveBesideDirtyReplica(t *testing.T) error {
	s := newHarness(t, nil)
	defer s.Close()
	s.want("OK", "set a 1")
	s.Pass(1000)
	p := kv.HashKey(0, []byte("a")).Partition()
	clean, wiped := s.Holders(p)[0], s.Servers[s.Holders(p)[1]]
	wiped.Kill()
	wiped.Wipe()
	must(wiped.Start())
	for range 100 {
		s.Router.Move(placement.Change{Partition: p, Server: clean, Leaves: true})
		s.runRound()
		if !s.Holds(p, clean) && !wiped.DurableHead(0, []byte("a")).Exists() {
			return errors.New("the only replica with the key has left")
		}
	}
	return nil
}

// TestPlantedMoves requires that these histories catch each planted bug in replica moves.
func TestPlantedMoves(t *testing.T) {
	if !planted.Enabled {
		t.Skip("no bugs are planted in this build: make planted")
	}
	defer planted.Plant("")
	for _, about := range planted.RebalanceBugs {
		must(planted.Plant(about.Bug))
		seed, caught := uint64(0), error(nil)
		if about.Bug == "CountedWhole" { // only a data limit exposes it
			if evictedByResize(t) == 0 {
				t.Errorf("%s (%s) was not caught", about.Bug, about.Text)
			}
			continue
		}
		if about.Bug == "PagesWaitForMove" { // only a collection exposes it
			if moveUnderPageRead() == nil {
				t.Errorf("%s (%s) was not caught", about.Bug, about.Text)
			}
			continue
		}
		if about.Bug == "LeaveUnequal" { // the random histories seldom reach it
			if catchPanic(func() error { return leaveBesideDirtyReplica(t) }) == nil {
				t.Errorf("%s (%s) was not caught", about.Bug, about.Text)
			}
			continue
		}
		for ; caught == nil && seed < 1000; seed++ {
			caught = catchPanic(newMoveTest(seed).run)
		}
		if t.Logf("%s: seed %d: %.200v", about.Bug, seed-1, caught); caught == nil {
			t.Errorf("%s (%s) was not caught", about.Bug, about.Text)
		}
	}
}

// catchPanic calls check, and also returns a failed assertion as an error.
func catchPanic(check func() error) (err error) {
	defer func() {
		if broken := recover(); broken != nil {
			err = fmt.Errorf("panic: %v", broken)
		}
	}()
	return check()
}
