package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// With relaxed durability, a power loss may lose acknowledged writes (docs/guarantees.md). The
// campaign cuts a server's power only if the promise still holds: another replica or the journal has
// everything that is lost, and the router will detect the loss. Otherwise it kills only the process, so
// that all written data survives.

// limitPowerLoss returns how many quarters of server n's unsynced writes survive a crash. That is kept if
// such a loss is safe to inject, and otherwise all four.
func (rm *replicaModel) limitPowerLoss(n, kept int) int {
	if kept < 4 && rm.relaxedDurability() && rm.w.Servers[n].Unsynced() {
		if !rm.w.Router.IsLatest() || !rm.powerLossIsSafe(n, kept) {
			return 4
		}
		rm.cover(stateRelaxedCut)
	}
	rm.mayHaveLost[n] = rm.mayHaveLost[n] || kept < 4
	return kept
}

// survivingSequence returns an upper bound for a server's apply sequence after a crash that keeps kept < 4
// quarters of its unsynced writes.
func (rm *replicaModel) survivingSequence(srv *sim.Server, kept int) uint64 {
	durable, all := srv.Durable(), uint64(srv.Store().LSN())
	switch {
	case kept == 0:
		return durable
	case rm.p.Engine == engineDurable: // the surviving part of a torn log is not known in advance
		return all - 1
	}
	return durable + (all-durable)*uint64(kept)/4
}

// powerLossIsSafe reports whether the promise holds if server n keeps only kept quarters of its unsynced
// writes. The surviving part may be exactly what the router's journal knows of, in which case a restarted
// router does not detect that the rest is gone.
func (rm *replicaModel) powerLossIsSafe(n, kept int) bool {
	srv := rm.w.Servers[n]
	for i := range rm.p.Keys {
		k := &rm.p.Keys[i]
		if !rm.w.Holds(k.partition(), placement.Server(n)) && !rm.adopting { // an adoption may change the layout
			continue
		}
		if rm.absenceContradicted(n, k) { // once considered rolled back, it could no longer overrule the others
			return false
		}
		now, _ := srv.Store().Head(k.DB, k.Name)
		if now.Newer(srv.DurableHead(k.DB, k.Name)) && now.Newer(rm.newestHeldElsewhere(n, k)) {
			return false
		}
	}
	return rm.rollbackIsDetected(n, rm.survivingSequence(srv, kept))
}

// rollbackIsDetected reports whether the router will detect that server n returns with apply sequence left
// after confirming higher ones. If that depends on the router's memory, it forbids router crashes until the
// server's next session. In a raft group, only a scenario can rule out a failover.
func (rm *replicaModel) rollbackIsDetected(n int, left uint64) bool {
	if rm.internals().Applied(placement.Server(n)) > left {
		return true
	}
	if rt := rm.w.Router; rm.group != nil && !rm.leaderStays || rt.Down() || rt.Failed() || rm.internals().Vitals().Epoch != rm.sessionEpoch[n] {
		return false
	}
	rm.needsRouter[n] = true
	return true
}

// newestHeldElsewhere returns the newest record of a key in the journal or on a server other than n.
// Unsynced records of running servers count.
func (rm *replicaModel) newestHeldElsewhere(n int, k *Key) kv.Head {
	best := rm.journalHead(k)
	for _, holder := range rm.w.Holders(k.partition()) {
		m := int(holder)
		srv := rm.w.Servers[m]
		switch {
		case m == n || srv.IsCorrupt(k.DB, k.Name):
		case srv.Alive():
			h, _ := srv.Store().Head(k.DB, k.Name)
			best = newer(best, h)
		default:
			best = newer(best, srv.DurableHead(k.DB, k.Name))
		}
	}
	return best
}

// routerMayCrash reports whether a router crash is safe to inject. Relaxed durability does not cover a
// router that crashes in the same second as a server's machine.
func (rm *replicaModel) routerMayCrash() bool {
	for _, fragile := range rm.needsRouter {
		if fragile {
			return false
		}
	}
	return true
}

// onSessionStart records that the router has checked server n's volume. If the server has since died
// silently, the session refers to its previous volume and proves nothing.
func (rm *replicaModel) onSessionStart(n placement.Server) {
	if rm.w.Servers[n].LinkedTo(rm.w.Router) {
		rm.mayHaveLost[n], rm.needsRouter[n] = false, false
	}
	rm.sessionEpoch[n] = rm.internals().Vitals().Epoch
}

// onRollback checks that a server which the router considers rolled back has really lost data.
func (rm *replicaModel) onRollback(n placement.Server) {
	if !rm.mayHaveLost[n] {
		rm.failf("ASSERTED", "", "server %d is considered rolled back, but it lost no writes", n)
	}
	if rm.relaxedDurability() {
		rm.cover(stateRelaxedBack)
	}
}
