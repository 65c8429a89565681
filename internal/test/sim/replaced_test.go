package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// replaced is a world in which a router goes on though another one has taken its place, on a copy
// of its journal. Servers turn from one to the other, clients ask both.
//
// What keeps the store whole is that servers refuse a router that was replaced, and two rules which
// the core can't keep by itself:
//   - nothing counts as synced that the new router's journal may lack;
//   - an answer leaves only if its router was still the one when the command came.
type replaced struct {
	workload
	w        *World
	old, new *Router
	since    int64 // the moment at which the new one took over
	vain     int   // commands that the old one was asked since
	rules    rules
}

type rules struct{ synced, answers bool }

func newReplaced(seed uint64, keep rules) *replaced {
	w := hasty(3, 1)
	x := &replaced{w: w, old: w.Router, rules: keep}
	x.rng = rand.New(rand.NewPCG(seed, 7))
	x.old.OnReply = x.answer(x.old)
	must(x.old.Start())
	for _, s := range w.Servers {
		must(s.Start())
		x.keys = append(x.keys, w.KeyAt("k", 0, s.number))
	}
	w.Settle()
	return x
}

// answer holds back what the old router may not say.
func (x *replaced) answer(r *Router) func(step.Reply, []byte) {
	return func(rp step.Reply, body []byte) {
		if !(x.rules.answers && r == x.old && x.late(x.began(&rp))) {
			x.recordReply(rp, body)
		}
	}
}

// late reports whether a command came when there was a new router.
func (x *replaced) late(began int64) bool { return x.new != nil && began > x.since }

// act lets one thing happen, at one of the routers.
func (x *replaced) act() {
	r := x.old
	if x.new != nil && x.rng.IntN(2) == 0 {
		r = x.new
	}
	s := x.w.Servers[x.rng.IntN(len(x.w.Servers))]
	x.w.As(r, func() {
		switch n := x.rng.IntN(240); {
		case n < 54:
			if r.Up() {
				x.client = r.life
				if x.ask(r); r == x.old && x.late(x.clock) {
					x.vain++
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
			s.HangUp()
		case n < 238:
			s.TryAgain()
			s.Connect()
		}
	})
}

// replace starts another router. Of what the old one's journal was given and had not synced, the new
// one finds a part.
func (x *replaced) replace() {
	x.new = &Router{w: x.w, volume: x.old.volume.Snapshot(), volumes: x.old.volumes}
	x.new.OnReply = x.answer(x.new)
	x.new.volume.Commit(x.old.steps[:x.rng.IntN(len(x.old.steps)+1)])
	x.old.HoldSync, x.since = x.rules.synced, x.clock
	x.w.As(x.new, func() {
		must(x.new.Start())
		for x.new.Sync() {
		}
	})
}

// heal ends the old router, and lets the new one mend everything.
func (x *replaced) heal() error {
	x.w.As(x.old, x.old.Kill)
	x.w.Router = x.new
	for _, s := range x.w.Servers {
		s.TryAgain()
	}
	for range 600 {
		if x.w.Pass(100); x.new.Convergence().Converged {
			return nil
		}
	}
	return fmt.Errorf("it does not converge: %+v", x.new.Convergence())
}

// run gives an error if the store was not whole.
func (x *replaced) run() error {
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
	return x.judge(x.w)
}

func TestRouterThatWasReplaced(t *testing.T) {
	late, refused := 0, 0
	for seed := range uint64(200) {
		x := newReplaced(seed, rules{synced: true, answers: true})
		x.w.OnEvent = func(e step.Event) {
			if e.Kind == step.EventFenced {
				refused++
			}
		}
		if err := x.run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		late += x.vain
	}
	if t.Logf("%d commands were asked of a router that was replaced, %d learned of it", late, refused); late < 1000 || refused < 10 {
		t.Error("that is too few to show anything")
	}
}

// Without one of the rules a client is told what is not so.
func TestRouterThatWasReplacedBreaksRules(t *testing.T) {
	for _, keep := range []rules{{synced: true}, {answers: true}} {
		caught := false
		for seed := uint64(0); seed < 400 && !caught; seed++ {
			if err := newReplaced(seed, keep).run(); err != nil {
				t.Logf("%+v: seed %d: %v", keep, seed, err)
				caught = true
			}
		}
		if !caught {
			t.Errorf("%+v alone breaks nothing", keep)
		}
	}
}
