package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// runStep executes step i of the plan and checks the invariants.
func (r *run) runStep(i int, s *Step) {
	r.timed.releaseExpired()
	if r.trace {
		r.tracef("step %d: %s", i, categoryNames[s.Category])
	}
	switch s.Category {
	case traffic:
		if s.Batched {
			r.clients.sendBatch(s.Calls)
			break
		}
		for c := range s.Calls {
			r.clients.sendCall(&s.Calls[c])
			if s.Settle {
				r.w.Settle()
			}
		}
	case microStep:
		r.runMicroStep(s)
	case settle:
		r.w.Settle()
	case passTime:
		r.timed.advance(s.Millis)
	case server:
		r.runServerStep(s)
	case router:
		r.runRouterStep(s)
	case network:
		r.injectRandom(targetLink, networkFaults, s)
	case clocks:
		r.injectRandom(targetClock, clockFaults, s)
	case clientFault:
		r.injectRandom(targetClient, clientFaults, s)
	case randomScenario, finalScenario:
		r.runScenario(s)
	case sweep:
		if r.w.Router.Up() {
			r.w.Router.Step(step.Input{Kind: step.InSweep})
		}
	}
	r.invariants.checkAll()
	r.flushTrace()
}

// runMicroStep performs a single low-level event, such as one sync or the delivery of a few frames.
func (r *run) runMicroStep(s *Step) {
	srv, rt := r.w.Servers[s.Server], r.w.Router
	switch s.Which % 6 {
	case 0:
		rt.Sync()
	case 1:
		srv.ReceiveSome(s.Amount)
	case 2:
		srv.DeliverSome(s.Amount)
	case 3:
		srv.Sync()
	case 4:
		srv.Connect()
	case 5:
		if !rt.Down() {
			rt.CommitSteps(s.Amount)
		}
	}
}

// runRouterStep restarts the router if it is down, failed or fenced, and otherwise injects a fault. With
// three routers, most steps inject a fault that only a raft group can have.
func (r *run) runRouterStep(s *Step) {
	if r.group != nil && s.Roll>>12%4 > 0 {
		r.runMemberStep(s)
		return
	}
	if r.w.Router.Down() {
		r.router.startRouter()
		return
	}
	if r.w.Router.Failed() && s.Roll%3 > 0 {
		r.router.reopenJournal()
		return
	}
	if st := r.w.Router.FencingState(); st.Fenced != sessions.Unfenced || st.Conflict {
		r.router.restartIfFenced()
		return
	}
	if !r.model.routerMayCrash() {
		return
	}
	if r.p.JournalFaults && s.Roll>>5%2 == 0 {
		r.injectRandom(targetRouter, routerVolumeFaults, s)
	} else {
		r.injectRandom(targetRouter, routerFaults, s)
	}
	r.liveness.markUnhealthy(len(r.w.Servers))
}

// runServerStep injects a fault into a running server. A stopped server gets a volume fault and restarts.
func (r *run) runServerStep(s *Step) {
	srv := r.w.Servers[s.Server]
	if srv.Alive() {
		r.injectRandom(targetServer, serverFaults, s)
		return
	}
	r.injectRandom(targetDownServer, r.servers.applicableVolumeFaults(), s)
	if s.Roll>>8%2 == 0 {
		srv.Disk = serverdisk.Faults{}
	}
	if !srv.Alive() {
		r.must(srv.Start())
	}
}
