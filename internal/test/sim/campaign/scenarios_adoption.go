package campaign

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Scenarios in which the router must recover its state from the servers, or detect that a server lost its
// own.

// adoptServerOnlyState loses the router's journal, so that only servers know of a flush or a write. The
// adopting router must preserve it, even if the servers that reported it go down again.
func adoptServerOnlyState(t *scenario) bool {
	if nonReplicas := t.nonReplicas(); len(nonReplicas) > 0 && t.rng.IntN(2) == 0 {
		return adoptFlush(t, nonReplicas)
	}
	return adoptVersion(t)
}

// nonReplicas returns the servers that hold no replica of the key.
func (t *scenario) nonReplicas() (list []int) {
	for n := range t.r.w.Servers {
		if !slices.Contains(t.replicas, n) {
			list = append(list, n)
		}
	}
	return list
}

// adoptFlush is the case in which only servers without a replica know of a flush.
func adoptFlush(t *scenario, nonReplicas []int) bool {
	t.do(command.Set)
	t.unplug(t.replicas...)
	t.r.clients.sendCall(t.r.p.flushCall(t.r.p.Keys[t.key].DB))
	t.r.w.Settle()
	if !t.loseJournalAndAdopt() {
		return false
	}
	t.unplug(nonReplicas...)
	t.r.redial()
	t.bringBack(t.replicas...)
	t.do(command.Get)
	return true
}

// adoptVersion is the case in which a single replica has a write that clients have seen. Writes after the
// adoption must get newer versions.
func adoptVersion(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	t.unplug(rest...)
	t.do(command.Set)
	t.do(command.Get)
	if !t.loseJournalAndAdopt() {
		return false
	}
	t.unplug(n)
	t.r.redial()
	t.bringBack(rest...)
	t.doAndWait(command.Set)
	t.bringBack(n)
	t.do(command.Get)
	return true
}

// loseJournalAndAdopt loses the router's journal and lets a new router adopt all servers. It reports
// whether the adoption completed. No server has a session at that point.
func (t *scenario) loseJournalAndAdopt() bool {
	r := t.r
	if !r.model.routerMayCrash() {
		return false
	}
	r.router.loseJournal(&Step{Amount: 1, Roll: 1<<18 | 1<<26 | 1<<9}) // no server lags, and none is given up
	if !r.model.adopting {
		return false
	}
	r.router.killRouter(0, 0)
	for _, srv := range r.w.Servers {
		srv.Release()
	}
	r.router.startRouter()
	for i := 0; i < 20 && r.model.adopting; i++ {
		r.redial()
		t.advance(step.TickInterval)
	}
	return !r.model.adopting
}

// silentWipe crashes a server without closing its link, and restarts it with an empty volume. The router
// must not mistake it for the old server, whose link still seems open.
func silentWipe(t *scenario) bool {
	n := t.replicas[0]
	if !t.r.model.expendable(n) {
		return false
	}
	t.server(n).Vanish(t.r.model.limitPowerLoss(n, 0))
	t.r.cover(stateHalfOpen)
	if !t.r.model.expendable(n) {
		return false
	}
	t.r.servers.wipe(n)
	t.r.must(t.server(n).Start())
	t.do(command.Set)
	t.advance(t.r.p.Config.AwayMillis)
	return true
}
