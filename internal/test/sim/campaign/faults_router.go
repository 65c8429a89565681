package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/status"
)

// routerFaults affect a single running router.
var routerFaults = []faultSpec{
	{"killed", []faultClass{rowRouter, rowPower}, 2, always(func(r *run, _ *Step) { r.killRouter(0, 0) })},
	{"killed while its journal syncs", []faultClass{rowRouter, rowPower, rowTorn}, 2, func(r *run, s *Step) bool {
		if !r.queueJournalWrites(s) {
			return false
		}
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		return true
	}},
	{"stopped", []faultClass{rowRouter}, 2, always(func(r *run, _ *Step) {
		r.w.Router.Stop()
		r.orphanAll()
		r.orphanMultiKey()
	})},
	{"its journal fails", []faultClass{rowDisk}, 2, (*run).failJournal},
	{"its disk stalls", []faultClass{rowDisk}, 6, always(func(r *run, s *Step) {
		r.hold(len(r.w.Servers), s.Millis)
		r.w.Router.HoldSync = true
	})},
	{"its disk is full", []faultClass{rowDisk}, 2, (*run).fillJournalDisk},
	{"vanishes without a word", []faultClass{rowRouter, rowPower}, 1, always(func(r *run, _ *Step) {
		r.w.Router.Vanish()
		r.orphanAll()
		r.orphanMultiKey()
	})},
	{"ends with all servers", []faultClass{rowRouter}, 1, always(func(r *run, s *Step) {
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		for n := range r.w.Servers {
			r.killServer(&Step{Server: n}, int(s.Roll>>(4*n)%5))
		}
	})},
	{"a bit of its journal flips", []faultClass{rowTorn}, 2, (*run).corruptJournal},
	{"paused", []faultClass{rowPause}, 2, always(func(r *run, s *Step) { r.w.PauseRouter(s.Millis) })},
	{"paused with all servers", []faultClass{rowPause}, 1, always(func(r *run, s *Step) { r.w.Pause(s.Millis * 10) })},
}

// runRouterStep restarts the router if it is down, failed or fenced, and otherwise injects a fault.
func (r *run) runRouterStep(s *Step) {
	if r.group != nil {
		r.runMemberStep(s)
		return
	}
	if r.w.Router.Down() {
		r.startRouter()
		return
	}
	if r.w.Router.Failed() && s.Roll%3 > 0 {
		r.reopenJournal()
		return
	}
	if st := r.w.Router.Standing(); st.Fenced != sessions.Unfenced || st.Conflict {
		r.restartIfFenced()
		return
	}
	if !r.routerMayCrash() {
		return
	}
	if r.p.Volumes && s.Roll>>5%2 == 0 {
		r.injectRandom(targetRouter, routerVolumeFaults, s)
	} else {
		r.injectRandom(targetRouter, routerFaults, s)
	}
	r.markUnhealthy(len(r.w.Servers))
}

// failJournal makes the journal fail with writes in flight.
func (r *run) failJournal(s *Step) bool {
	rt := r.w.Router
	if rt.Failed() || !rt.Up() || !r.queueJournalWrites(s) {
		return false
	}
	rt.Fail(s.Amount - 1)
	return true
}

// reopenJournal starts a new core after the journal has failed.
func (r *run) reopenJournal() { r.startCore("the journal is opened again", r.w.Router.Reopen) }

// queueJournalWrites puts hints in flight to the journal's disk: it writes keys while a server is down and
// syncs are held. It always does so with the production journal, and half of the time with the model. It
// reports whether the router may still crash, since a server's disk may fail during those writes.
func (r *run) queueJournalWrites(s *Step) bool {
	srv, rt := r.w.Servers[s.Server], r.w.Router
	if s.Roll>>25%2 == 0 && r.p.Journal == engineModel || srv.Unplugged {
		return true
	}
	held := rt.HoldSync
	rt.HoldSync, srv.Unplugged = true, true
	srv.HangUp()
	r.w.Settle()
	r.writeKeys(s, "j")
	r.w.Settle()
	rt.HoldSync, srv.Unplugged = held, false
	r.markUnhealthy(s.Server)
	return r.routerMayCrash()
}

// killRouter cuts the router's power. First, the given number of pending steps is synced. Of the rest, the
// given number of quarters reaches the disk without the router's knowledge.
func (r *run) killRouter(steps, quarters int) {
	rt := r.w.Router
	if steps > 0 {
		rt.CommitSteps(steps)
	}
	if rt.Pending() > 0 {
		r.cover(stateRouterUnsynced)
		if steps+quarters > 0 {
			r.cover(stateTornJournal)
		}
	}
	if r.isReplayingHints() {
		r.cover(stateRestartInCorrection)
	}
	rt.Cut(quarters)
	r.orphanAll()
	r.orphanMultiKey()
}

// isReplayingHints reports whether a connected server has hints, so that early correction is in progress.
func (r *run) isReplayingHints() bool {
	for _, s := range r.w.Router.Servers() {
		if s.State == status.Behind && s.Owed > 0 {
			return true
		}
	}
	return false
}
