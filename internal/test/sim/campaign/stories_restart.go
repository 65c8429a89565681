package campaign

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// killRouter ends the router, if it may end so, and with it what its disk has not synced.
func (t *storyRun) killRouter() bool {
	t.r.w.Router.HoldSync = false
	if !t.r.mayEnd() {
		t.r.w.Settle()
		return false
	}
	t.r.killRouter(0, 0)
	return true
}

// restart kills the router and starts it; servers that may dial do so.
func (t *storyRun) restart() {
	if t.killRouter() {
		t.r.startRouter()
	}
	t.r.w.Settle()
}

// wipe empties a server's volume, which is down, if nothing is lost by it but perhaps of the
// story's key.
func (t *storyRun) wipe(n int) bool {
	if !t.r.expendableBut(n, t.key) {
		return false
	}
	t.r.wipe(n)
	return true
}

// putBack restores a volume under a server that is down.
func (t *storyRun) putBack(n int, v serverdisk.Volume) {
	t.server(n).Restore(v)
	t.r.lasting = nil
	t.r.losses.torn[n] = true
}

// remove deletes the key, or flushes its database.
func (t *storyRun) remove() {
	if t.rng.IntN(2) == 0 {
		t.do(command.Del)
	} else {
		t.trouble()
		db := t.r.p.Keys[t.key].DB
		t.r.ask(t.r.p.flush(db))
		t.r.w.Settle()
	}
	t.pass(1200) // it is settled, and known to be
}

// endedNote is a note that is paid, whose end is not on the journal's disk when a newer write is
// answered and the router dies.
func (t *storyRun) endedNote() bool {
	n := t.copies[0]
	t.do(command.Set)
	t.leave(n)
	t.do(command.Del)
	t.back(n)
	t.r.w.Router.HoldSync = true
	t.pass(200)
	t.do(command.Set)
	if !t.killRouter() {
		return false
	}
	t.leave(t.copies...)
	t.r.startRouter()
	t.r.w.Settle()
	t.insist(command.Get)
	return true
}

// paidBackup is a volume copied before a payment, and put back after the router was killed.
func (t *storyRun) paidBackup() bool {
	n := t.copies[0]
	if len(t.copies) < 2 || t.r.relaxed() || !t.r.mayEnd() {
		return false
	}
	t.leave(n)
	t.do(command.Set)
	t.pass(1200)
	if !t.back(n) {
		return false
	}
	before := t.server(n).Snapshot()
	t.pass(200)
	t.r.killRouter(0, 0)
	t.cut(n)
	restored := t.r.expendableBut(n, -1)
	if restored {
		t.putBack(n, before)
	}
	t.leave(t.others(n)...)
	t.r.startRouter()
	t.r.w.Settle()
	t.back(n)
	t.do(command.Get)
	return restored
}

// wipedHolder is a copy that has confirmed what another is owed, and is wiped; the journal's record
// must outlive the router's restarts.
func (t *storyRun) wipedHolder() bool {
	n, away := t.copies[0], t.others(t.copies[0])
	t.leave(away...)
	t.do(command.Set)
	t.pass(2000)
	if !t.killRouter() {
		return false
	}
	t.cut(n)
	wiped := t.r.expendable(n)
	if wiped {
		t.r.wipe(n)
	}
	t.r.startRouter()
	t.back(n)
	t.restart()
	t.pass(200)
	t.do(command.Get)
	t.back(t.copies...)
	t.pass(200)
	t.do(command.Get)
	return wiped
}

// confirmedThenGone is a write that a copy has confirmed and lost with its volume, before the
// others have answered.
func (t *storyRun) confirmedThenGone() bool {
	n, rest := t.copies[0], t.others(t.copies[0])
	if len(rest) == 0 || t.r.relaxed() || !t.r.mayEnd() {
		return false
	}
	t.pass(1500) // what servers confirmed so far is written down
	if t.r.waiting[t.key] > 0 || !t.r.expendable(n) {
		return false
	}
	old := t.server(n).Snapshot()
	if len(rest) > 1 && t.rng.IntN(2) == 0 { // it is owed the write at once: the journal has the record, but may let go of it for n
		t.leave(rest[1])
	}
	for _, o := range rest {
		t.server(o).HoldIn = true
	}
	c := t.do(command.Set)
	if c == nil || !c.Pending() { // nobody waited for the others, which are slow: it is the only one to have what was answered
		return false
	}
	t.cut(n)
	restored := t.rng.IntN(2) == 0
	if restored && t.r.expendableBut(n, t.key) {
		t.putBack(n, old)
	} else if !t.wipe(n) {
		return false
	}
	t.r.must(t.server(n).Start())
	t.r.w.Router.HoldSync = restored
	t.r.w.Settle()
	for _, o := range rest {
		if t.server(o).HoldIn = false; !restored {
			t.leave(o)
		}
	}
	t.r.w.Settle()
	if restored {
		t.r.killRouter(0, 0)
		t.r.w.Router.HoldSync = false
		t.leave(rest...)
		t.r.startRouter()
		t.r.w.Settle()
	}
	t.back(n)
	t.do(command.Get)
	t.back(rest...)
	t.do(command.Get)
	return true
}

// wipedUnderWrite is a copy that alone has a write which is not answered yet, since the journal has
// to sync that the others are owed it, and which the journal leaves to that copy. Then it is wiped.
func (t *storyRun) wipedUnderWrite() bool {
	n, rest := t.copies[0], t.others(t.copies[0])
	if t.r.waiting[t.key] > 0 || !t.r.expendable(n) {
		return false
	}
	t.leave(rest...)
	t.r.w.Router.HoldSync = true
	c := t.do(command.Set)
	t.cut(n)
	wiped := c != nil && c.Pending() && t.wipe(n)
	if wiped {
		t.back(n) // the router hears of it before it answers
	}
	t.r.w.Router.HoldSync = false
	t.r.w.Settle()
	t.back(n)
	t.do(command.Get)
	t.back(rest...)
	t.do(command.Get)
	return wiped
}

// expiredDebt is a note of a record that has expired and that nobody holds any more.
func (t *storyRun) expiredDebt() bool {
	t.needs(fleeting)
	n, rest := t.copies[0], t.others(t.copies[0])
	if t.r.waiting[t.key] > 0 {
		return false
	}
	t.leave(n)
	c := t.fleeting(30)
	t.r.w.Settle()
	t.pass(100)
	gone := t.do(command.Get)
	if !done(c) || !done(gone) || gone.Code != command.Nil {
		return false
	}
	if t.r.rotten(&t.r.p.Keys[t.key]) {
		return false
	}
	for _, o := range rest {
		t.cut(o)
		t.wipe(o)
	}
	if !t.back(t.copies...) {
		return false
	}
	t.pass(1000)
	if !t.linked(t.copies...) { // one went without a word before the story, and was there for the router only
		return false
	}
	if c := t.do(command.Get); c != nil && (c.Fault == fault.NoServer || c.Fault == fault.Starting) {
		t.r.failf("LIVE", string(c.In.Key), "a note that nobody can pay blocks reads: %s", c)
	}
	return true
}

// expiredBefore is a key that a client was told to have expired, by a router that dies. The next
// one is started with the clock set back.
func (t *storyRun) expiredBefore() bool {
	if !t.needs(fleeting) || t.r.waiting[t.key] > 0 {
		return false
	}
	t.fleeting(30)
	t.r.w.Settle()
	t.pass(60)
	t.do(command.Get)
	if !t.killRouter() {
		return false
	}
	t.r.jump(-hour)
	t.r.startRouter()
	t.back(t.copies...)
	t.do(command.Get)
	return true
}

// overtaken is an older write that a copy misses while a newer one is under way to it, which the
// others were paid meanwhile.
func (t *storyRun) overtaken() bool {
	n, rest := t.copies[0], t.others(t.copies[0])
	deadline := t.r.p.Config.DeadlineMillis
	t.server(n).HoldIn = true
	t.do(command.Set)
	t.pass(deadline - 3*step.TickInterval)
	for _, o := range rest {
		t.server(o).HoldIn = true
	}
	t.do(command.Set)
	t.leave(rest...)
	t.pass(5 * step.TickInterval)
	t.back(rest...)
	t.pass(6 * step.TickInterval)
	t.leave(n)
	if !t.killRouter() {
		return false
	}
	t.leave(rest...)
	t.r.startRouter()
	t.r.w.Settle()
	t.back(n)
	t.do(command.Get)
	return true
}
