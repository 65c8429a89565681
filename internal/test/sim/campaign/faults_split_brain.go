package campaign

import (
	"fmt"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/oracle"
)

// splitBrainInjector replaces a paused router, and later resumes it beside its replacement. The servers
// must fence the deposed one.
type splitBrainInjector struct {
	*env
	calls      *callLog
	liveness   *livenessChecker
	clients    *clientWorkload
	invariants *invariantChecker
	timed      *timedFaults
	router     *routerInjector
}

// replaceRouter pauses the router until its servers disconnect, and starts another on a copy of its volume.
func (sb *splitBrainInjector) replaceRouter(s *Step) bool {
	if !sb.router.mayReplaceVolume() || sb.w.Config.Adopt || !sb.anyServerConnected() {
		return false
	}
	sb.calls.deposed = deposedRouter{pending: map[uint64]*oracle.Call{}, abandoned: map[uint64]bool{}}
	sb.calls.swapRouters()
	sb.w.Fork()
	for passed := int64(0); passed <= sb.p.Config.AwayMillis+s.Millis/4; passed += 100 {
		sb.w.Pass(100)
		sb.timed.releaseExpired()
	}
	sb.invariants.stepsWithoutServer = 0 // records that the paused router released only in memory are buffered again
	sb.must(sb.w.Router.Start())
	sb.w.Settle()
	sb.cover(stateReplaced)
	return true
}

// resumeDeposed lets the deposed router run for a while. Servers that have never met its replacement are
// kept from it, because they would accept it as their only router.
func (sb *splitBrainInjector) resumeDeposed(s *Step) bool {
	if sb.calls.deposed.absent() {
		sb.replaceRouter(s)
		return false
	}
	if !sb.serversSwitched() {
		return false
	}
	sb.tracef("the router that was replaced resumes")
	var cut []int
	for n, srv := range sb.w.Servers {
		if !srv.Unplugged && !sb.knowsReplacement(n) {
			srv.Unplugged = true
			cut = append(cut, n)
		}
	}
	sb.w.Swap()
	sb.calls.swapRouters()
	sb.calls.deposed.running = true
	sb.sendToDeposed(s, 0)
	sb.w.Settle()
	sb.w.Pass([]int64{20, 100, 600, 2500}[s.Roll>>12%4])
	sb.sendToDeposed(s, 1)
	sb.redialDeposed(s)
	sb.w.Settle()
	sb.sendToDeposed(s, 2)
	sb.w.Settle()
	sb.calls.deposed.running = false
	if sb.w.Router.FencingState().Fenced != sessions.Unfenced {
		sb.cover(stateFenced)
		if len(sb.calls.pending) > 0 {
			sb.failf("LIVE", "", "the deposed router leaves %d calls without a reply", len(sb.calls.pending))
		}
	}
	sb.w.Swap()
	sb.calls.swapRouters()
	for _, n := range cut {
		sb.w.Servers[n].Unplugged = false
	}
	sb.redial()
	sb.liveness.markUnhealthy(len(sb.w.Servers))
	if s.Roll>>14%2 == 0 {
		sb.killDeposed()
	}
	return true
}

// serversSwitched reports whether the replacement is running, some server knows of it, and none is still
// linked to the deposed router.
func (sb *splitBrainInjector) serversSwitched() bool {
	if sb.w.Router.Down() {
		return false
	}
	some := false
	for n, srv := range sb.w.Servers {
		if srv.LinkedTo(sb.w.Paused) {
			return false
		}
		some = some || sb.knowsReplacement(n)
	}
	return some
}

// knowsReplacement reports whether server n is running and has seen the replacement's epoch.
func (sb *splitBrainInjector) knowsReplacement(n int) bool {
	srv := sb.w.Servers[n]
	if !srv.Alive() {
		return false
	}
	id, _ := srv.KnownRouter()
	return id.Epoch > sb.w.Paused.Vitals().Epoch
}

// redialDeposed makes a server that knows of the replacement dial the deposed router.
func (sb *splitBrainInjector) redialDeposed(s *Step) {
	for i := range sb.w.Servers {
		n := (s.Server + i) % len(sb.w.Servers)
		if srv := sb.w.Servers[n]; srv.Reachable() {
			srv.Disconnect()
			srv.ClearRefusal()
			return
		}
	}
}

// sendToDeposed sends client calls to the deposed router.
func (sb *splitBrainInjector) sendToDeposed(s *Step, round int) {
	for i := range 2 {
		k := (s.Key + i) % len(sb.p.Keys)
		key := &sb.p.Keys[k]
		in := step.Input{Cmd: command.Get, DB: key.DB, Key: key.Name}
		if i == 1 && key.Class != counter {
			in.Cmd, in.Value = command.Set, fmt.Appendf(nil, "t%d-%d.", s.Roll, round)
		}
		sb.clients.sendCall(&oracle.Call{Client: int(s.Roll>>16) % sb.p.Clients, Key: k, In: in})
	}
}

// killDeposed kills the deposed router, if there is one.
func (sb *splitBrainInjector) killDeposed() {
	if sb.calls.deposed.absent() {
		return
	}
	sb.calls.swapRouters()
	sb.calls.orphanAll()
	sb.calls.swapRouters()
	sb.w.Paused.Kill()
	sb.w.Paused, sb.calls.deposed = nil, deposedRouter{}
}
