package campaign

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// deposedRouter holds the calls of the inactive router while there are two: one that was paused and
// replaced, and its replacement. Calls to the deposed router may end only in errors.
type deposedRouter struct {
	pending   map[uint64]*oracle.Call
	abandoned map[uint64]bool
	running   bool // the deposed router is running, and its replacement is paused
}

// absent reports whether there is only one router.
func (t *deposedRouter) absent() bool { return t.pending == nil }

// swapRouters exchanges the pending calls of the two routers.
func (r *run) swapRouters() {
	r.pending, r.deposed.pending = r.deposed.pending, r.pending
	r.abandoned, r.deposed.abandoned = r.deposed.abandoned, r.abandoned
}

// replaceRouter pauses the router until its servers disconnect, and starts another on a copy of its volume.
func (r *run) replaceRouter(s *Step) bool {
	if !r.mayReplaceVolume() || r.w.Config.Adopt || !r.anyServerConnected() {
		return false
	}
	for tag := range r.multiKey.pending { //lint:order a set
		r.abandoned[tag] = true
	}
	r.orphanMultiKey()
	r.deposed = deposedRouter{pending: map[uint64]*oracle.Call{}, abandoned: map[uint64]bool{}}
	r.swapRouters()
	r.w.Fork()
	for passed := int64(0); passed <= r.p.Config.AwayMillis+s.Millis/4; passed += 100 {
		r.w.Pass(100)
		r.releaseExpired()
	}
	r.stepsWithoutServer = 0 // records that the paused router released only in memory are buffered again
	r.must(r.w.Router.Start())
	r.w.Settle()
	r.cover(stateReplaced)
	return true
}

// anyServerConnected reports whether the router has a session with any server. A router that is paused
// without one does not suspect afterwards that it was replaced.
func (r *run) anyServerConnected() bool {
	return slices.ContainsFunc(r.w.Servers, func(s *sim.Server) bool { return r.internals().Contact(s.Number()).Connected })
}

// resumeDeposed lets the deposed router run for a while. Servers that have never met its replacement are
// kept from it, because they would accept it as their only router.
func (r *run) resumeDeposed(s *Step) bool {
	if r.deposed.absent() {
		r.replaceRouter(s)
		return false
	}
	if !r.serversSwitched() {
		return false
	}
	r.tracef("the router that was replaced resumes")
	var cut []int
	for n, srv := range r.w.Servers {
		if !srv.Unplugged && !r.knowsReplacement(n) {
			srv.Unplugged = true
			cut = append(cut, n)
		}
	}
	r.w.Swap()
	r.swapRouters()
	r.deposed.running = true
	r.sendToDeposed(s, 0)
	r.w.Settle()
	r.w.Pass([]int64{20, 100, 600, 2500}[s.Roll>>12%4])
	r.sendToDeposed(s, 1)
	r.redialDeposed(s)
	r.w.Settle()
	r.sendToDeposed(s, 2)
	r.w.Settle()
	r.deposed.running = false
	if r.w.Router.Standing().Fenced != sessions.Unfenced {
		r.cover(stateFenced)
		if len(r.pending) > 0 {
			r.failf("LIVE", "", "the router that was replaced leaves %d calls unanswered", len(r.pending))
		}
	}
	r.w.Swap()
	r.swapRouters()
	for _, n := range cut {
		r.w.Servers[n].Unplugged = false
	}
	r.redial()
	r.markUnhealthy(len(r.w.Servers))
	if s.Roll>>14%2 == 0 {
		r.killDeposed()
	}
	return true
}

// serversSwitched reports whether the replacement is running, some server knows of it, and none is still
// linked to the deposed router.
func (r *run) serversSwitched() bool {
	if r.w.Router.Down() {
		return false
	}
	some := false
	for n, srv := range r.w.Servers {
		if srv.LinkedTo(r.w.Paused) {
			return false
		}
		some = some || r.knowsReplacement(n)
	}
	return some
}

// knowsReplacement reports whether server n is running and has seen the replacement's epoch.
func (r *run) knowsReplacement(n int) bool {
	srv := r.w.Servers[n]
	if !srv.Alive() {
		return false
	}
	id, _ := srv.Knowledge()
	return id.Epoch > r.w.Paused.Vitals().Epoch
}

// redialDeposed makes a server that knows of the replacement dial the deposed router.
func (r *run) redialDeposed(s *Step) {
	for i := range r.w.Servers {
		n := (s.Server + i) % len(r.w.Servers)
		if srv := r.w.Servers[n]; srv.Reachable() {
			srv.HangUp()
			srv.TryAgain()
			return
		}
	}
}

// sendToDeposed sends client calls to the deposed router.
func (r *run) sendToDeposed(s *Step, round int) {
	for i := range 2 {
		k := (s.Key + i) % len(r.p.Keys)
		key := &r.p.Keys[k]
		in := step.Input{Cmd: command.Get, DB: key.DB, Key: key.Name}
		if i == 1 && key.Class != counter {
			in.Cmd, in.Value = command.Set, fmt.Appendf(nil, "t%d-%d.", s.Roll, round)
		}
		r.sendCall(&oracle.Call{Client: int(s.Roll>>16) % r.p.Clients, Key: k, In: in})
	}
}

// killDeposed kills the deposed router, if there is one.
func (r *run) killDeposed() {
	if r.deposed.absent() {
		return
	}
	r.swapRouters()
	r.orphanAll()
	r.swapRouters()
	r.w.Paused.Kill()
	r.w.Paused, r.deposed = nil, deposedRouter{}
}
