package campaign

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/sim"
)

// With relaxed durability, a power loss may lose acknowledged writes (docs/operations.md, Durability). The
// campaign cuts a server's power only if the promise still holds: another replica or the journal has
// everything that is lost, and the router will detect the loss. Otherwise it kills only the process, so
// that all written data survives.

// losses tracks the data that servers may have lost.
type losses struct {
	mayHaveLost  []bool   // by server: since its last session it may have lost unsynced writes, or got an older volume
	needsRouter  []bool   // by server: the loss is detected only if the router survives until the next session
	starts       int      // number of router starts
	sessionEpoch []uint64 // by server: the router's epoch in its latest session
}

// rotateDurability selects the next durability mode for a starting router, in runs that rotate it.
func (r *run) rotateDurability() {
	if r.p.Rotates {
		r.losses.starts++
		r.w.Config.Durability = (r.p.Config.Durability + wire.Durability(r.losses.starts)) % (wire.DurabilityNone + 1)
	}
}

// relaxedDurability reports whether any router of this run may use relaxed durability.
func (r *run) relaxedDurability() bool { return r.p.Rotates || r.p.Config.Durability.Relaxed() }

// limitPowerLoss returns how many quarters of server n's unsynced writes survive a crash. That is kept if
// such a loss is safe to inject, and otherwise all four.
func (r *run) limitPowerLoss(n, kept int) int {
	if kept < 4 && r.relaxedDurability() && r.w.Servers[n].Unsynced() {
		if !r.powerLossIsSafe(n, kept) {
			return 4
		}
		r.cover(stateRelaxedCut)
	}
	r.losses.mayHaveLost[n] = r.losses.mayHaveLost[n] || kept < 4
	return kept
}

// survivingSequence returns an upper bound for a server's apply sequence after a crash that keeps kept < 4
// quarters of its unsynced writes.
func (r *run) survivingSequence(srv *sim.Server, kept int) uint64 {
	durable, all := srv.Durable(), uint64(srv.Store().LSN())
	switch {
	case kept == 0:
		return durable
	case r.p.Engine == engineDurable: // the surviving part of a torn log is not known in advance
		return all - 1
	}
	return durable + (all-durable)*uint64(kept)/4
}

// powerLossIsSafe reports whether the promise holds if server n keeps only kept quarters of its unsynced
// writes. The surviving part may be exactly what the router's journal knows of, in which case a restarted
// router does not detect that the rest is gone.
func (r *run) powerLossIsSafe(n, kept int) bool {
	srv := r.w.Servers[n]
	for i := range r.p.Keys {
		k := &r.p.Keys[i]
		if !r.w.Holds(k.partition(), placement.Server(n)) {
			continue
		}
		if r.absenceContradicted(n, k) { // once considered rolled back, it could no longer overrule the others
			return false
		}
		now, _ := srv.Store().Head(k.DB, k.Name)
		if now.Newer(srv.DurableHead(k.DB, k.Name)) && now.Newer(r.newestHeldElsewhere(n, k)) {
			return false
		}
	}
	return r.rollbackIsDetected(n, r.survivingSequence(srv, kept))
}

// rollbackIsDetected reports whether the router will detect that server n returns with apply sequence left
// after confirming higher ones. If that depends on the router's memory, it forbids router crashes until the
// server's next session.
func (r *run) rollbackIsDetected(n int, left uint64) bool {
	if r.internals().Applied(placement.Server(n)) > left {
		return true
	}
	if rt := r.w.Router; rt.Down() || rt.Failed() || r.internals().Vitals().Epoch != r.losses.sessionEpoch[n] {
		return false
	}
	r.losses.needsRouter[n] = true
	return true
}

// newestHeldElsewhere returns the newest record of a key in the journal or on a server other than n.
// Unsynced records of running servers count.
func (r *run) newestHeldElsewhere(n int, k *Key) kv.Head {
	best := r.journalHead(k)
	for _, holder := range r.w.Holders(k.partition()) {
		m := int(holder)
		srv := r.w.Servers[m]
		switch {
		case m == n || srv.Rotten(k.DB, k.Name):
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
func (r *run) routerMayCrash() bool {
	for _, fragile := range r.losses.needsRouter {
		if fragile {
			return false
		}
	}
	return true
}

// onSessionStart records that the router has checked server n's volume. If the server has since died
// silently, the session refers to its previous volume and proves nothing.
func (r *run) onSessionStart(n placement.Server) {
	if r.w.Servers[n].LinkedTo(r.w.Router) {
		r.losses.mayHaveLost[n], r.losses.needsRouter[n] = false, false
	}
	r.losses.sessionEpoch[n] = r.internals().Vitals().Epoch
}

// onRollback checks that a server which the router considers rolled back has really lost data.
func (r *run) onRollback(n placement.Server) {
	if !r.losses.mayHaveLost[n] {
		r.failf("ASSERTED", "", "server %d is taken for rolled back, but nothing that it wrote was lost", n)
	}
	if r.relaxedDurability() {
		r.cover(stateRelaxedBack)
	}
}
