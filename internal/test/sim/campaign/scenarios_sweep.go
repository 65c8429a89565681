package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// Scenarios in which an anti-entropy sweep finds replicas equal although they all lack a record.

// sweepMissesJournalRecord compares replicas that are equal because all lack a record that only the journal
// has: one was wiped, and the others were down. The sweep clears the wiped replica's dirty flag, so a hint
// must then cover the missing record.
func sweepMissesJournalRecord(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	t.unplug(rest...)
	if c := t.do(command.Set); !succeeded(c) {
		return false
	}
	t.cutPower(n)
	t.r.w.Settle() // let the router see that it is down
	if !t.r.model.expendable(n) {
		return false
	}
	t.r.servers.wipe(n)
	if !t.bringBack(n) || !t.bringBack(rest...) {
		return false
	}
	t.sweepAndReplay(n)
	for _, reader := range t.replicas[:1+t.rng.IntN(2)] {
		t.readFromOnly(reader)
	}
	return true
}

// sweepMissesInFlightWrite is like sweepMissesJournalRecord, for a write that was in flight when the router
// died. It is unknown which replicas have the write until they are found equal.
func sweepMissesInFlightWrite(t *scenario) bool {
	n, rest := t.replicas[0], t.others(t.replicas[0])
	t.unplug(n)
	for _, o := range rest {
		t.server(o).HoldIn = true
	}
	t.do(command.Set)
	if !t.killRouter() {
		return false
	}
	for _, o := range rest {
		t.cutPower(o)
	}
	t.r.router.startRouter()
	t.r.w.Settle()
	if !t.bringBack(t.replicas...) {
		return false
	}
	t.sweepAndReplay(rest...)
	for _, reader := range t.replicas {
		t.readFromOnly(reader)
	}
	return true
}

// sweepAndReplay starts a sweep and waits for the key's hints to be replayed. Half of the time it delays
// the given servers' responses until after the replay.
func (t *scenario) sweepAndReplay(some ...int) {
	under := t.rng.IntN(2) == 0
	for _, n := range some {
		t.server(n).HoldOut = under
	}
	t.r.w.Router.Step(step.Input{Kind: step.InSweep})
	t.r.w.Settle()
	for i := 0; i < 10 && t.hasHint(); i++ {
		t.advance(step.TickInterval)
	}
	for _, n := range some {
		t.server(n).HoldOut = false
	}
	t.r.w.Settle()
}

// hasHint reports whether the journal has an entry for the key.
func (t *scenario) hasHint() bool {
	return t.r.hint(&t.r.p.Keys[t.key]).Head.Exists()
}

// readFromOnly reads the key while server n is its only connected replica.
func (t *scenario) readFromOnly(n int) {
	t.unplug(t.others(n)...)
	t.bringBack(n)
	t.do(command.Get)
}
