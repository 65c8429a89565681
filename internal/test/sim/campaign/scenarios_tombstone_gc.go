package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Scenarios in which garbage collection of tombstones could resurrect a deleted key.

// awaitTombstoneGC runs sweeps until server n has collected the key's tombstone. It returns false on
// timeout.
func (t *scenario) awaitTombstoneGC(n int) bool {
	k := &t.r.p.Keys[t.key]
	for waited := int64(0); waited < t.r.p.Config.GCIntervalMillis+1500; waited += 2 * step.TickInterval {
		if !t.server(n).Alive() {
			return false
		}
		if h, _ := t.server(n).Store().Head(k.DB, k.Name); !h.Exists() {
			return true
		}
		t.r.w.Router.Step(step.Input{Kind: step.InSweep})
		t.advance(2 * step.TickInterval)
	}
	return false
}

// tombstoneGCWithStaleHint has a hint reappear after a restart, because its removal was not synced. A newer
// tombstone rejects its replay. That tombstone must not be collected before the hint's removal is durable:
// the next restart would bring back the hint, for a record that no longer exists anywhere.
func tombstoneGCWithStaleHint(t *scenario) bool {
	n := t.replicas[0]
	t.unplug(n)
	if !succeeded(t.do(command.Set)) {
		return false
	}
	t.advance(1200) // the write settles, and the journal releases its value
	if !t.bringBack(n) {
		return false
	}
	t.r.w.Router.HoldSync = true
	t.advance(200)
	t.do(command.Del)
	t.restartRouter()
	if !t.bringBack(t.replicas...) {
		return false
	}
	t.r.w.Router.HoldSync = true
	t.awaitTombstoneGC(n)
	t.restartRouter()
	t.bringBack(t.replicas...)
	t.advance(200)
	return true
}

// collapseAfterTombstoneGC has one replica miss a delete whose tombstone the others collect. Those then go
// down, and their hints collapse into dirty flags.
func collapseAfterTombstoneGC(t *scenario) bool {
	key, near := t.r.p.colocatedKeys()
	t.selectKey(key)
	n, rest := t.replicas[0], t.others(t.replicas[0])
	t.do(command.Set)
	t.unplug(n)
	if !succeeded(t.do(command.Del)) || !t.awaitTombstoneGC(rest[0]) {
		return false
	}
	t.unplug(rest...)
	if !t.bringBack(n) {
		return false
	}
	t.key = near
	t.doAndWait(command.Set)
	t.key = key
	t.bringBack(rest...)
	t.do(command.Get)
	return true
}

// tombstoneGCDuringRefill refills a wiped server from a source that is shutting down, and whose page
// arrives after the key was deleted. The other replicas have the tombstone and are equal, so the dirty flag
// is cleared. If they collected the tombstone now, the late page would resurrect the key.
func tombstoneGCDuringRefill(t *scenario) bool {
	k := &t.r.p.Keys[t.key]
	n := t.replicas[0]
	holders := t.r.w.Holders(k.partition())
	from := int(holders[0]) // the source is the first complete replica
	if from == n {
		from = int(holders[1])
	}
	if !succeeded(t.do(command.Set)) {
		return false
	}
	if t.cutPower(n); !t.r.model.expendable(n) {
		return false
	}
	t.r.servers.wipe(n)
	if !t.bringBack(n) {
		return false
	}
	t.server(n).HoldOut = true
	t.r.w.Router.Step(step.Input{Kind: step.InSweep})
	t.r.w.Settle()
	t.server(from).HoldIn = true // it has been compared, and the page request is next
	t.server(n).HoldOut = false
	t.r.w.Settle()
	t.server(from).Stop()
	t.r.w.Settle()
	t.do(command.Del)
	t.awaitTombstoneGC(n)
	t.server(n).HoldOut = true // prevent repair of the page's record
	t.server(from).HoldIn = false
	t.r.w.Settle()
	t.unplug(n)
	t.bringBack(t.others(n)...)
	t.advance(200)
	t.readFromOnly(n)
	return true
}

// colocatedKeys returns two keys in the same partition, or the same key twice if there are none.
func (p *Params) colocatedKeys() (a, b int) {
	for a = range p.Keys {
		for b = range a {
			if p.Keys[a].partition() == p.Keys[b].partition() {
				return a, b
			}
		}
	}
	return 0, 0
}

func (p *Params) hasColocatedKeys() bool {
	a, b := p.colocatedKeys()
	return a != b
}
