package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// splitBrain is a world in which a router keeps running after another one has replaced it, on a copy of its
// journal. Servers switch between the two, and clients send requests to both.
//
// The store stays linearizable because servers refuse a router that was replaced, and because of two rules
// that the core cannot enforce by itself:
//   - no step counts as synced that the new router's journal may lack;
//   - a reply is sent only if its router was still the current one when the command arrived.
type splitBrain struct {
	workload
	w             *World
	old, new      *Router
	since         int64 // workload.clock when the new router took over
	staleRequests int   // commands sent to the old router since then
	rules         rules
}

type rules struct{ synced, answers bool }

func newSplitBrain(seed uint64, keep rules) *splitBrain {
	w := newFastWorld(3, 1)
	x := &splitBrain{w: w, old: w.Router, rules: keep}
	x.rng = rand.New(rand.NewPCG(seed, 7))
	x.old.OnReply = x.replyFilter(x.old)
	must(x.old.Start())
	for _, s := range w.Servers {
		must(s.Start())
		x.keys = append(x.keys, w.KeyAt("k", 0, s.number))
	}
	w.Settle()
	return x
}

// replyFilter returns a reply handler that drops the replies that the old router must not send.
func (x *splitBrain) replyFilter(r *Router) func(step.Reply, []byte) {
	return func(rp step.Reply, body []byte) {
		if !(x.rules.answers && r == x.old && x.isAfterTakeover(x.began(&rp))) {
			x.recordReply(rp, body)
		}
	}
}

// isAfterTakeover reports whether a command arrived after the new router started.
func (x *splitBrain) isAfterTakeover(began int64) bool { return x.new != nil && began > x.since }

// act runs one random event, at one of the routers.
func (x *splitBrain) act() {
	r := x.old
	if x.new != nil && x.rng.IntN(2) == 0 {
		r = x.new
	}
	s := x.w.Servers[x.rng.IntN(len(x.w.Servers))]
	x.w.As(r, func() {
		switch n := x.rng.IntN(240); {
		case n < 54:
			if r.Up() {
				x.client = r.incarnation
				if x.sendCommand(r); r == x.old && x.isAfterTakeover(x.clock) {
					x.staleRequests++
				}
			}
		case n < 102:
			s.ReceiveSome(1 + x.rng.IntN(4))
		case n < 144:
			s.Sync()
		case n < 186:
			if s.link != 0 {
				x.w.As(s.router, func() { s.DeliverSome(1 + x.rng.IntN(4)) })
			}
		case n < 216:
			r.Sync()
		case n < 228:
			x.w.tick(x.old, x.new)
		case n < 231:
			s.Disconnect()
		case n < 238:
			s.ClearRefusal()
			s.Connect()
		}
	})
}

// replace starts the new router. Its journal has a prefix of the old router's unsynced steps.
func (x *splitBrain) replace() {
	x.new = &Router{w: x.w, volume: x.old.volume.Snapshot(), volumeNumber: x.old.volumeNumber}
	x.new.OnReply = x.replyFilter(x.new)
	x.new.volume.Commit(x.old.steps[:x.rng.IntN(len(x.old.steps)+1)])
	x.old.HoldSync, x.since = x.rules.synced, x.clock
	x.w.As(x.new, func() {
		must(x.new.Start())
		for x.new.Sync() {
		}
	})
}

// heal kills the old router, and waits until the store converges under the new one.
func (x *splitBrain) heal() error {
	x.w.As(x.old, x.old.Kill)
	x.w.Router = x.new
	for _, s := range x.w.Servers {
		s.ClearRefusal()
	}
	for range 600 {
		if x.w.Pass(100); x.new.Convergence().Converged {
			return nil
		}
	}
	return fmt.Errorf("it does not converge: %+v", x.new.Convergence())
}

// run returns an error if the store did not converge, or the history is not linearizable.
func (x *splitBrain) run() error {
	for range 60 + x.rng.IntN(300) {
		x.act()
	}
	x.replace()
	for range 100 + x.rng.IntN(500) {
		x.act()
	}
	if err := x.heal(); err != nil {
		return err
	}
	return x.checkHistory(x.w)
}

func TestRouterThatWasReplaced(t *testing.T) {
	late, refused := 0, 0
	for seed := range require.Seeds(t, uint64(200)) {
		x := newSplitBrain(seed, rules{synced: true, answers: true})
		x.w.OnEvent = func(e step.Event) {
			if e.Kind == step.EventFenced {
				refused++
			}
		}
		if err := x.run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		late += x.staleRequests
	}
	t.Logf("%d commands were sent to a replaced router, %d routers were fenced", late, refused)
	if require.IsFullScale(t) && (late < 1000 || refused < 10) {
		t.Error("too few cases were covered")
	}
}

// Without either one of the rules, a client gets a wrong reply.
func TestRouterThatWasReplacedBreaksRules(t *testing.T) {
	for _, keep := range []rules{{synced: true}, {answers: true}} {
		caught := false
		for seed := uint64(0); seed < 400 && !caught; seed++ {
			if err := newSplitBrain(seed, keep).run(); err != nil {
				t.Logf("%+v: seed %d: %v", keep, seed, err)
				caught = true
			}
		}
		if !caught {
			t.Errorf("no violation was found with only the rules %+v", keep)
		}
	}
}
