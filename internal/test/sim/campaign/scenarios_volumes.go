package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Scenarios in which replicas go down, or lose data to a wipe, a rollback, a power loss or corruption.

// alternatingReplicas takes replicas down and up, so that each write reaches a different set, and reads
// after each change.
func alternatingReplicas(t *scenario) bool {
	for range 3 + t.rng.IntN(4) {
		stay := t.rng.IntN(len(t.replicas))
		for i, n := range t.replicas {
			switch {
			case i == stay || t.rng.IntN(3) == 0:
				t.bringBack(n)
			case t.rng.IntN(2) == 0:
				t.server(n).HoldIn = true // it misses the frames in flight
			default:
				t.takeDown(n)
			}
		}
		if t.rng.IntN(3) == 0 {
			t.advance(int64(1+t.rng.IntN(10)) * step.TickInterval)
		}
		t.do([]*command.Command{command.Set, command.Set, command.Del, command.Get}[t.rng.IntN(4)])
		t.do(command.Get)
		for _, n := range t.replicas {
			if t.server(n).HoldIn {
				t.takeDown(n)
			}
		}
	}
	return true
}

// takeDown disconnects or crashes a server, and sometimes wipes its volume.
func (t *scenario) takeDown(n int) {
	switch t.rng.IntN(4) {
	case 0:
		t.cutPower(n)
	case 1:
		if t.cutPower(n); t.r.model.expendable(n) {
			t.r.servers.wipe(n)
		}
	default:
		t.unplug(n)
	}
	t.r.w.Settle()
}

// readStaleVolume writes to all replicas, wipes or rolls back one, and reads from it while the others are
// down.
func readStaleVolume(t *scenario) bool {
	n := t.replicas[0]
	old := t.rng.IntN(2) == 0
	if old {
		t.r.servers.backups[n] = &backup{t.server(n).Snapshot(), t.r.liveness.sessions[n]}
		t.server(n).Disconnect() // a backup from the current session could go undetected if the router dies too
		if !t.bringBack(n) {
			return false
		}
	}
	t.do(command.Set)
	t.cutPower(n)
	replaced := false
	switch {
	case old:
		if t.rng.IntN(2) == 0 { // the session's starting state must be in the journal
			t.restartRouter()
		}
		replaced = t.r.servers.restoreBackup(n)
	case t.r.model.expendable(n):
		t.r.servers.wipe(n)
		replaced = true
	}
	t.unplug(t.others(n)...)
	t.bringBack(n)
	t.do(command.Get)
	t.advance(int64(t.rng.IntN(10)) * 100)
	t.do(command.Get)
	return replaced
}

// staleReplicasAgree makes all replicas but one lack the key, and lets them be compared while that one is
// down.
func staleReplicasAgree(t *scenario) bool {
	current, rest := t.replicas[0], t.others(t.replicas[0])
	if t.rng.IntN(2) == 0 { // otherwise a dirty flag covers the missed write
		t.do(command.Set)
		for _, n := range rest {
			if t.cutPower(n); t.r.model.expendable(n) {
				t.r.servers.wipe(n)
			}
		}
	} else {
		t.unplug(rest...)
		t.do(command.Set)
	}
	t.unplug(current)
	t.bringBack(rest...)
	t.advance(1200)
	t.do(command.Get)
	return true
}

// lostDelete disconnects a replica while a delete that the others have confirmed is in flight to it, and
// then disconnects the others.
func lostDelete(t *scenario) bool {
	n := t.replicas[0]
	t.do(command.Set)
	t.send(command.Del) // a delete first reads from all replicas
	t.server(n).ReceiveSome(math.MaxInt)
	t.server(n).Sync()
	t.server(n).HoldIn = true
	t.r.w.Settle()
	t.unplug(n)
	t.unplug(t.others(n)...)
	t.bringBack(n)
	t.do(command.Get)
	return true
}

// powerLossAfterUnsyncedRead reads a write that no disk has synced, and then cuts the power of all nodes.
func powerLossAfterUnsyncedRead(t *scenario) bool {
	t.do(command.Set)
	for _, n := range t.replicas {
		t.server(n).HoldSync = true
	}
	t.do(command.Set)
	if t.rng.IntN(2) == 0 { // the write then cannot be journaled, and the next read may see it
		t.r.w.Router.Fail(0)
		t.advance(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	}
	t.do(command.Get)
	if !t.killRouter() {
		return false
	}
	for _, n := range t.replicas {
		t.cutPower(n)
	}
	t.r.router.startRouter()
	t.r.w.Settle()
	t.bringBack(t.replicas...)
	t.do(command.Get)
	return true
}

// corruptHintedRecord corrupts a record on replicas whose confirmations were lost, so that only the journal
// has it intact.
func corruptHintedRecord(t *scenario) bool {
	k := &t.r.p.Keys[t.key]
	for _, n := range t.replicas {
		t.server(n).HoldOut = true
	}
	t.do(command.Set)
	t.unplug(t.replicas...)
	corrupted := false
	for _, n := range t.replicas {
		if head := t.server(n).DurableHead(k.DB, k.Name); head.Kind == kv.Live {
			corrupted = t.r.servers.corruptValue(n, t.key) || corrupted
		}
	}
	t.bringBack(t.replicas...)
	t.advance(200)
	t.do(command.Get)
	return corrupted
}

// hintReplayToFullDisk replays a hint to a replica whose disk is full.
func hintReplayToFullDisk(t *scenario) bool {
	n := t.replicas[0]
	t.unplug(n)
	t.do(command.Set)
	t.server(n).Disk.Capacity, t.server(n).Unplugged = wire.CapacityFull, false
	t.advance(200)
	t.bringBack(n)
	t.reconnectAndRead(n)
	return true
}

// corruptAndWipedReplicas corrupts one replica of a value and wipes another.
func corruptAndWipedReplicas(t *scenario) bool {
	t.do(command.Set)
	n, corrupted := t.replicas[0], false
	if t.cutPower(n); t.r.model.expendable(n) {
		t.r.servers.wipe(n)
		corrupted = t.r.servers.corruptValue(t.replicas[1], t.key)
	}
	t.bringBack(n)
	t.advance(200)
	return corrupted
}
