package campaign

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// turns lets copies leave and come back, so that each write finds other ones, and asks after each
// change.
func (t *storyRun) turns() bool {
	for range 3 + t.rng.IntN(4) {
		stay := t.rng.IntN(len(t.copies))
		for i, n := range t.copies {
			switch {
			case i == stay || t.rng.IntN(3) == 0:
				t.back(n)
			case t.rng.IntN(2) == 0:
				t.server(n).HoldIn = true // it misses what is on the way
			default:
				t.goAway(n)
			}
		}
		if t.rng.IntN(3) == 0 {
			t.pass(int64(1+t.rng.IntN(10)) * step.TickInterval)
		}
		t.do([]*command.Command{command.Set, command.Set, command.Del, command.Get}[t.rng.IntN(4)])
		t.do(command.Get)
		for _, n := range t.copies {
			if t.server(n).HoldIn {
				t.goAway(n)
			}
		}
	}
	return true
}

// goAway takes a server away, and sometimes its volume.
func (t *storyRun) goAway(n int) {
	switch t.rng.IntN(4) {
	case 0:
		t.cut(n)
	case 1:
		if t.cut(n); t.r.expendable(n) {
			t.r.wipe(n)
		}
	default:
		t.leave(n)
	}
	t.r.w.Settle()
}

// forgetful writes to all copies, and asks one that has forgotten it while the others are away.
func (t *storyRun) forgetful() bool {
	n := t.copies[0]
	old := t.rng.IntN(2) == 0
	if old {
		t.r.backups[n] = &backup{t.server(n).Snapshot(), t.r.sessions[n]}
		t.server(n).HangUp() // a backup from within the session may pass for the volume, if the router dies too
		if !t.back(n) {
			return false
		}
	}
	t.do(command.Set)
	t.cut(n)
	replaced := false
	switch {
	case old:
		if t.rng.IntN(2) == 0 { // what the session began with must be on its disk
			t.restart()
		}
		replaced = t.r.restore(n)
	case t.r.expendable(n):
		t.r.wipe(n)
		replaced = true
	}
	t.leave(t.others(n)...)
	t.back(n)
	t.do(command.Get)
	t.pass(int64(t.rng.IntN(10)) * 100)
	t.do(command.Get)
	return replaced
}

// agreement lets all copies but one forget the key, and compares them while that one is away.
func (t *storyRun) agreement() bool {
	truth, rest := t.copies[0], t.others(t.copies[0])
	if t.rng.IntN(2) == 0 { // else it is a mark that stands for what they missed
		t.do(command.Set)
		for _, n := range rest {
			if t.cut(n); t.r.expendable(n) {
				t.r.wipe(n)
			}
		}
	} else {
		t.leave(rest...)
		t.do(command.Set)
	}
	t.leave(truth)
	t.back(rest...)
	t.pass(1200)
	t.do(command.Get)
	return true
}

// lostDelete takes a copy away while a delete that others have confirmed is on its way to it, and
// then the others.
func (t *storyRun) lostDelete() bool {
	n := t.copies[0]
	t.do(command.Set)
	t.send(command.Del) // first it asks everybody
	t.server(n).ReceiveSome(math.MaxInt)
	t.server(n).Sync()
	t.server(n).HoldIn = true
	t.r.w.Settle()
	t.leave(n)
	t.leave(t.others(n)...)
	t.back(n)
	t.do(command.Get)
	return true
}

// unsynced reads what no disk has, and cuts the power of everything.
func (t *storyRun) unsynced() bool {
	t.do(command.Set)
	for _, n := range t.copies {
		t.server(n).HoldSync = true
	}
	t.do(command.Set)
	if t.rng.IntN(2) == 0 { // then nobody can note the write, and who reads next may find it
		t.r.w.Router.Fail(0)
		t.pass(t.r.p.Config.DeadlineMillis + 2*step.TickInterval)
	}
	t.do(command.Get)
	if !t.killRouter() {
		return false
	}
	for _, n := range t.copies {
		t.cut(n)
	}
	t.r.startRouter()
	t.r.w.Settle()
	t.back(t.copies...)
	t.do(command.Get)
	return true
}

// rottenDebt damages a record on copies whose confirmations were lost, so that the journal alone
// has it whole.
func (t *storyRun) rottenDebt() bool {
	k := &t.r.p.Keys[t.key]
	for _, n := range t.copies {
		t.server(n).HoldOut = true
	}
	t.do(command.Set)
	t.leave(t.copies...)
	rotted := false
	for _, n := range t.copies {
		if head := t.server(n).DurableHead(k.DB, k.Name); head.Kind == kv.Live {
			rotted = t.r.rot(n, t.key) || rotted
		}
	}
	t.back(t.copies...)
	t.pass(200)
	t.do(command.Get)
	return rotted
}

// paidWithoutRoom pays a copy whose disk has no room for what it is owed.
func (t *storyRun) paidWithoutRoom() bool {
	n := t.copies[0]
	t.leave(n)
	t.do(command.Set)
	t.server(n).Disk.Room, t.server(n).Unplugged = wire.Full, false
	t.pass(200)
	t.back(n)
	t.alone(n)
	return true
}

// rottenBesideWiped has a copy of a value that is damaged, and one that is gone.
func (t *storyRun) rottenBesideWiped() bool {
	t.do(command.Set)
	n, rotted := t.copies[0], false
	if t.cut(n); t.r.expendable(n) {
		t.r.wipe(n)
		rotted = t.r.rot(t.copies[1], t.key)
	}
	t.back(n)
	t.pass(200)
	return rotted
}
