package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// Scenarios that crash the router or replace a volume while hints or writes are pending.

// killRouter crashes the router, which loses its unsynced journal writes. It returns false if the router
// may not crash.
func (t *scenario) killRouter() bool {
	t.r.w.Router.HoldSync = false
	if !t.r.model.routerMayCrash() {
		t.r.w.Settle()
		return false
	}
	t.r.router.killRouter(0, 0)
	return true
}

// restartRouter crashes and starts the router, and lets the servers reconnect.
func (t *scenario) restartRouter() {
	if t.killRouter() {
		t.r.router.startRouter()
	}
	t.r.w.Settle()
}

// wipe erases a stopped server's volume and reports whether it did. It refuses if a key other than the
// scenario's would lose data.
func (t *scenario) wipe(n int) bool {
	if !t.r.model.expendableExcept(n, t.key) {
		return false
	}
	t.r.servers.wipe(n)
	return true
}

// restoreVolume restores a snapshot on a stopped server.
func (t *scenario) restoreVolume(n int, v serverdisk.Volume) {
	if t.r.feed != nil {
		t.r.feed.allowRevivedPages(t.server(n), v)
	}
	t.server(n).Restore(v)
	t.r.durability.lastDurable = nil
	t.r.model.mayHaveLost[n] = true
}

// deleteOrFlush deletes the key, or flushes its database.
func (t *scenario) deleteOrFlush() {
	if t.rng.IntN(2) == 0 {
		t.do(command.Del)
	} else {
		t.suspendLiveness()
		db := t.r.p.Keys[t.key].DB
		t.r.clients.sendCall(t.r.p.flushCall(db))
		t.r.w.Settle()
	}
	t.advance(1200) // let the delete settle, and the router record that
}

// unsyncedHintRemoval replays a hint whose removal is still unsynced when a newer write is acknowledged and
// the router dies.
func unsyncedHintRemoval(t *scenario) bool {
	n := t.replicas[0]
	t.do(command.Set)
	t.unplug(n)
	t.do(command.Del)
	t.bringBack(n)
	t.r.w.Router.HoldSync = true
	t.advance(200)
	t.do(command.Set)
	if !t.killRouter() {
		return false
	}
	t.unplug(t.replicas...)
	t.r.router.startRouter()
	t.r.w.Settle()
	t.doAndWait(command.Get)
	return true
}

// restoreAfterHintReplay backs up a volume before a hint is replayed, and restores it after a router crash.
func restoreAfterHintReplay(t *scenario) bool {
	n := t.replicas[0]
	if len(t.replicas) < 2 || t.r.relaxedDurability() || !t.r.model.routerMayCrash() {
		return false
	}
	t.unplug(n)
	t.do(command.Set)
	t.advance(1200)
	if !t.bringBack(n) {
		return false
	}
	before := t.server(n).Snapshot()
	t.advance(200)
	t.r.router.killRouter(0, 0)
	t.cutPower(n)
	restored := t.r.model.expendableExcept(n, -1)
	if restored {
		t.restoreVolume(n, before)
	}
	t.unplug(t.others(n)...)
	t.r.router.startRouter()
	t.r.w.Settle()
	t.bringBack(n)
	t.do(command.Get)
	return restored
}

// wipeOnlyHolder wipes the replica that confirmed a write for which the others have hints. The journal's
// record must survive router restarts.
func wipeOnlyHolder(t *scenario) bool {
	n, down := t.replicas[0], t.others(t.replicas[0])
	t.unplug(down...)
	t.do(command.Set)
	t.advance(2000)
	if !t.killRouter() {
		return false
	}
	t.cutPower(n)
	wiped := t.r.model.expendable(n)
	if wiped {
		t.r.servers.wipe(n)
	}
	t.r.router.startRouter()
	t.bringBack(n)
	t.restartRouter()
	t.advance(200)
	t.do(command.Get)
	t.bringBack(t.replicas...)
	t.advance(200)
	t.do(command.Get)
	return wiped
}

// volumeLostAfterConfirm has a replica confirm a write and lose it with its volume, before the others
// respond.
func volumeLostAfterConfirm(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	if len(rest) == 0 || t.r.relaxedDurability() || !t.r.model.routerMayCrash() {
		return false
	}
	t.advance(1500) // let the router persist the confirmations so far
	if t.r.calls.inFlight[t.key] > 0 || !t.r.model.expendable(n) {
		return false
	}
	old := t.server(n).Snapshot()
	// it gets a hint at once, so the journal has the record, but may release it because n holds it
	if len(rest) > 1 && t.rng.IntN(2) == 0 {
		t.unplug(rest[1])
	}
	for _, o := range rest {
		t.server(o).HoldIn = true
	}
	c := t.do(command.Set)
	// the others are slow and were not awaited, so n has the only copy of an acknowledged write
	if c == nil || !c.Pending() {
		return false
	}
	t.cutPower(n)
	restored := t.rng.IntN(2) == 0
	if restored && t.r.model.expendableExcept(n, t.key) {
		t.restoreVolume(n, old)
	} else if !t.wipe(n) {
		return false
	}
	t.r.must(t.server(n).Start())
	t.r.w.Router.HoldSync = restored
	t.r.w.Settle()
	for _, o := range rest {
		if t.server(o).HoldIn = false; !restored {
			t.unplug(o)
		}
	}
	t.r.w.Settle()
	if restored {
		t.r.router.killRouter(0, 0)
		t.r.w.Router.HoldSync = false
		t.unplug(rest...)
		t.r.router.startRouter()
		t.r.w.Settle()
	}
	t.bringBack(n)
	t.do(command.Get)
	t.bringBack(rest...)
	t.do(command.Get)
	return true
}

// wipeDuringWrite wipes the only replica that has a pending write. The reply is waiting for the journal to
// sync the hints for the others, and the journal relies on that replica for the value.
func wipeDuringWrite(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	if t.r.calls.inFlight[t.key] > 0 || !t.r.model.expendable(n) {
		return false
	}
	t.unplug(rest...)
	t.r.w.Router.HoldSync = true
	c := t.do(command.Set)
	t.cutPower(n)
	wiped := c != nil && c.Pending() && t.wipe(n)
	if wiped {
		t.bringBack(n) // the router learns of the wipe before it replies
	}
	t.r.w.Router.HoldSync = false
	t.r.w.Settle()
	t.bringBack(n)
	t.do(command.Get)
	t.bringBack(rest...)
	t.do(command.Get)
	return wiped
}

// expiredHint leaves a hint for an expired record that no server holds any more.
func expiredHint(t *scenario) bool {
	t.selectClass(expiring)
	n, rest := t.replicas[0], t.others(t.replicas[0])
	if t.r.calls.inFlight[t.key] > 0 {
		return false
	}
	t.unplug(n)
	c := t.sendWithTTL(30)
	t.r.w.Settle()
	t.advance(100)
	gone := t.do(command.Get)
	if !succeeded(c) || !succeeded(gone) || gone.Code != command.Nil {
		return false
	}
	// If the hint has collapsed, only the other replicas know that n's record is outdated.
	k := &t.r.p.Keys[t.key]
	if t.r.model.anyCorrupt(k) || !t.r.hint(k).Head.Exists() && t.server(n).DurableHead(k.DB, k.Name).Exists() {
		return false
	}
	for _, o := range rest {
		t.cutPower(o)
		t.wipe(o)
	}
	if !t.bringBack(t.replicas...) {
		return false
	}
	t.advance(1000)
	if !t.linked(t.replicas...) { // a server died silently earlier, and only the router considered it connected
		return false
	}
	if c := t.do(command.Get); c != nil && (c.Fault == fault.NoServer || c.Fault == fault.Starting) {
		t.r.failf("LIVE", string(c.In.Key), "a hint that cannot be replayed blocks reads: %s", c)
	}
	return true
}

// clockSetBackAfterExpiry kills a router that has reported a key as expired, and starts the next one with
// the clock set back.
func clockSetBackAfterExpiry(t *scenario) bool {
	if !t.selectClass(expiring) || t.r.calls.inFlight[t.key] > 0 {
		return false
	}
	t.sendWithTTL(30)
	t.r.w.Settle()
	t.advance(60)
	t.do(command.Get)
	if !t.killRouter() {
		return false
	}
	t.r.clocks.jumpWall(-hour)
	t.r.router.startRouter()
	t.bringBack(t.replicas...)
	t.do(command.Get)
	return true
}

// overtakenWrite makes a replica miss an older write while a newer one is in flight to it. The other
// replicas meanwhile get the newer one by hint replay.
func overtakenWrite(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	deadline := t.r.p.Config.DeadlineMillis
	t.server(n).HoldIn = true
	t.do(command.Set)
	t.advance(deadline - 3*step.TickInterval)
	for _, o := range rest {
		t.server(o).HoldIn = true
	}
	t.do(command.Set)
	t.unplug(rest...)
	t.advance(5 * step.TickInterval)
	t.bringBack(rest...)
	t.advance(6 * step.TickInterval)
	t.unplug(n)
	if !t.killRouter() {
		return false
	}
	t.unplug(rest...)
	t.r.router.startRouter()
	t.r.w.Settle()
	t.bringBack(n)
	t.do(command.Get)
	return true
}
