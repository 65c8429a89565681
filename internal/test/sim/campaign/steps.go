package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// runStep executes step i of the plan and checks the invariants.
func (r *run) runStep(i int, s *Step) {
	r.releaseExpired()
	if r.trace {
		r.tracef("step %d: %s", i, categoryNames[s.Category])
	}
	switch s.Category {
	case traffic:
		if s.Together {
			r.sendBatch(s.Calls)
			break
		}
		for c := range s.Calls {
			r.sendCall(&s.Calls[c])
			if s.Settle {
				r.w.Settle()
			}
		}
	case microStep:
		r.runMicroStep(s)
	case settle:
		r.w.Settle()
	case passTime:
		r.advance(s.Millis)
	case server:
		r.runServerStep(s)
	case router:
		r.runRouterStep(s)
	case network:
		r.injectRandom(targetLink, networkFaults, s)
	case clocks:
		r.injectRandom(targetClock, r.applicableClockFaults(), s)
	case clientFault:
		r.injectRandom(targetClient, clientFaults, s)
	case randomScenario, finalScenario:
		r.runScenario(s)
	case sweep:
		if r.w.Router.Up() {
			r.w.Router.Step(step.Input{Kind: step.InSweep})
		}
	}
	r.checkAll()
	r.flushTrace()
}

// advance lets virtual time pass. Every 100 ms it toggles flapping links and ends expired faults.
func (r *run) advance(millis int64) {
	for millis > 0 {
		part := min(millis, 100)
		r.w.Pass(part)
		r.flapLinks()
		r.releaseExpired()
		millis -= part
	}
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

// hold keeps the faults of a node active for at least millis. The router's index follows the servers'.
func (r *run) hold(node int, millis int64) {
	r.heldUntil[node] = max(r.heldUntil[node], r.now()+millis)
}

// releaseExpired ends the faults whose time is up, and marks the nodes of the others as unhealthy.
func (r *run) releaseExpired() {
	now := r.now()
	for i, s := range r.w.Servers {
		if s.Disk.Room != wire.RoomAvailable {
			r.diskFullAt[i] = now
		}
		if r.heldUntil[i] <= now {
			s.Release()
		} else {
			r.markUnhealthy(i)
		}
		s.TryAgain()
	}
	if r.heldUntil[len(r.w.Servers)] <= now {
		r.w.Router.HoldSync = false
		r.setJournalFull(false)
	} else {
		r.markUnhealthy(len(r.w.Servers))
	}
}
