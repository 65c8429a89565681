package campaign

import (
	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/status"
)

// routerFaults happen to a router that runs.
var routerFaults = []faultSpec{
	{"killed", []faultClass{rowRouter, rowPower}, 2, always(func(r *run, _ *Step) { r.killRouter(0, 0) })},
	{"killed while its journal syncs", []faultClass{rowRouter, rowPower, rowTorn}, 2, func(r *run, s *Step) bool {
		if !r.loadJournal(s) {
			return false
		}
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		return true
	}},
	{"stopped", []faultClass{rowRouter}, 2, always(func(r *run, _ *Step) {
		r.w.Router.Stop()
		r.orphan()
		r.orphanJoint()
	})},
	{"its journal fails", []faultClass{rowDisk}, 2, (*run).failJournal},
	{"its disk stalls", []faultClass{rowDisk}, 6, always(func(r *run, s *Step) {
		r.hold(len(r.w.Servers), s.Millis)
		r.w.Router.HoldSync = true
	})},
	{"its disk is full", []faultClass{rowDisk}, 2, (*run).tightJournal},
	{"vanishes without a word", []faultClass{rowRouter, rowPower}, 1, always(func(r *run, _ *Step) {
		r.w.Router.Vanish()
		r.orphan()
		r.orphanJoint()
	})},
	{"ends with all servers", []faultClass{rowRouter}, 1, always(func(r *run, s *Step) {
		r.killRouter(s.Amount-1, int(s.Roll>>22%5))
		for n := range r.w.Servers {
			r.killServer(&Step{Server: n}, int(s.Roll>>(4*n)%5))
		}
	})},
	{"a bit of its journal flips", []faultClass{rowTorn}, 2, (*run).rotJournal},
	{"paused", []faultClass{rowPause}, 2, always(func(r *run, s *Step) { r.w.PauseRouter(s.Millis) })},
	{"paused with all servers", []faultClass{rowPause}, 1, always(func(r *run, s *Step) { r.w.Pause(s.Millis * 10) })},
}

// routerFault starts a router that is down; one that runs has a fault.
func (r *run) routerFault(s *Step) {
	if r.trio != nil {
		r.memberFault(s)
		return
	}
	if r.w.Router.Down() {
		r.startRouter()
		return
	}
	if r.w.Router.Failed() && s.Roll%3 > 0 {
		r.reopen()
		return
	}
	if st := r.w.Router.Standing(); st.Fenced != sessions.Unfenced || st.Conflict {
		r.mend()
		return
	}
	if !r.mayEnd() {
		return
	}
	if r.p.Volumes && s.Roll>>5%2 == 0 {
		r.inject(targetRouter, volumeFaults, s)
	} else {
		r.inject(targetRouter, routerFaults, s)
	}
	r.ails(len(r.w.Servers))
}

// failJournal makes the journal fail with steps under way.
func (r *run) failJournal(s *Step) bool {
	rt := r.w.Router
	if rt.Failed() || !rt.Up() || !r.loadJournal(s) {
		return false
	}
	rt.Fail(s.Amount - 1)
	return true
}

// reopen lets another core take over after the journal has failed.
func (r *run) reopen() { r.takeOver("the journal is opened again", r.w.Router.Reopen) }

// loadJournal has, in runs with a real journal and every other time elsewhere, keys written while a
// server is away and nothing is synced: what that server is owed is under way to the journal's
// disk. It tells whether the router may end: a server's disk may have failed under those writes.
func (r *run) loadJournal(s *Step) bool {
	srv, rt := r.w.Servers[s.Server], r.w.Router
	if s.Roll>>25%2 == 0 && r.p.Journal == engineModel || srv.Unplugged {
		return true
	}
	held := rt.HoldSync
	rt.HoldSync, srv.Unplugged = true, true
	srv.HangUp()
	r.w.Settle()
	r.writeAll(s, "j")
	r.w.Settle()
	rt.HoldSync, srv.Unplugged = held, false
	r.ails(s.Server)
	return r.mayEnd()
}

// killRouter cuts the router's power, once some of what it wrote last has been synced, and, unknown
// to it, so many fourths of the rest have reached the disk.
func (r *run) killRouter(steps, fourths int) {
	rt := r.w.Router
	if steps > 0 {
		rt.CommitSteps(steps)
	}
	if rt.Pending() > 0 {
		r.saw(stateRouterUnsynced)
		if steps+fourths > 0 {
			r.saw(stateTornJournal)
		}
	}
	if r.correcting() {
		r.saw(stateRestartInCorrection)
	}
	rt.Cut(fourths)
	r.orphan()
	r.orphanJoint()
}

// correcting tells that a server that is connected is owed something.
func (r *run) correcting() bool {
	for _, s := range r.w.Router.Servers() {
		if s.State == status.Behind && s.Owed > 0 {
			return true
		}
	}
	return false
}
