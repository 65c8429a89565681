package rounds

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// A script that has run for Effects.BusyMillis is busy: the requests that wait for it are refused, as in
// Redis. It ends early only if a client kills it, or after Config.ScriptMillis. Neither leaves an effect,
// because a run writes no record. Its waits for memory, values, pages and checkpoints count toward neither
// limit. Under load every script has such waits, and a refused request loses its place to the next script.

// killTexts are the errors of killed scripts. They begin as in Redis.
var killTexts = [...]string{
	command.Eval:     "ERR Script killed by user with SCRIPT KILL... nothing was done",
	command.Function: "ERR Script killed by user with FUNCTION KILL... nothing was done",
}

// runsScript reports whether t has a client's script, and can still be stopped.
func (t *Txn) runsScript() bool {
	failing := t.inLongRun() && t.long.run.Failed()
	return t.scriptKind != command.Builtin && t.undecided() && !failing
}

// computes reports whether t runs a script that waits for neither keys nor memory.
func (t *Txn) computes() bool { return t.runsScript() && t.inLongRun() && !t.long.run.Waiting() }

// busyMillis returns the time since t's first long run began, without the waits for disks and memory. While t
// waits for the memory of a busy script, which may never end, all of that time counts.
func (c *Txns) busyMillis(t *Txn) int64 {
	now := c.Time.MonoMillis
	holdsBusily := func(other *Txn) bool {
		return other.memory.granted > 0 && !other.awaitsMemory() && c.busyFault(other) != fault.OK
	}
	if t.awaitsMemory() && slices.ContainsFunc(c.Work.grants, holdsBusily) {
		return now - t.long.startedAt
	}
	return t.long.workClock(now) - t.long.registeredAt
}

// takeMillis returns the part of the time since the previous tick that counts for the transaction.
func (l *longTxn) takeMillis(now, elapsed int64) int64 {
	waited := l.diskWaits.Millis(now) - l.tickedDiskMillis
	l.tickedDiskMillis += waited
	return max(0, min(elapsed, now-l.startedAt)-waited)
}

// busyFault returns the error for the requests that wait for t, or fault.OK if t is not a busy script.
func (c *Txns) busyFault(t *Txn) fault.Kind {
	switch after := c.Effects.BusyMillis; {
	case !t.runsScript() || !t.registered() || after == 0 || c.busyMillis(t) < after:
		return fault.OK
	case t.scriptKind == command.Function:
		return fault.FunctionBusy
	}
	return fault.ScriptBusy
}

// FindLongScript reports whether a long script may access a database for which match is true. If such a
// script is busy, k is the error for the requests that wait for it.
func (c *Txns) FindLongScript(match func(kv.DB) bool) (found bool, k fault.Kind) {
	for _, t := range c.Work.Long.txns {
		if k == fault.OK && t.runsScript() && t.uses(match) {
			found, k = true, c.busyFault(t)
		}
	}
	return found, k
}

// Kill stops the busy scripts of one kind, or if there is none, the long ones. It spares those that have
// done little but wait for the others. It returns the number that it has stopped.
func (c *Txns) Kill(kind command.ScriptKind) int {
	victims := slices.DeleteFunc(slices.Clone(c.Work.Long.txns), func(t *Txn) bool { return !t.runsScript() || t.scriptKind != kind })
	if slices.ContainsFunc(victims, func(t *Txn) bool { return c.busyFault(t) != fault.OK }) {
		victims = slices.DeleteFunc(victims, func(t *Txn) bool { return c.busyFault(t) == fault.OK })
	}
	var longest int64
	for _, t := range victims {
		longest = max(longest, t.long.usedMicros)
	}
	victims = slices.DeleteFunc(victims, func(t *Txn) bool { return !t.computes() && t.long.usedMicros < longest/10 })
	for _, t := range victims {
		if t.runsScript() { // the end of another may have ended it
			c.Event(step.Event{Kind: step.EventScriptKilled, N: c.Time.MonoMillis - t.long.startedAt})
			c.abort(t, fault.OK, killTexts[kind])
		}
	}
	return len(victims)
}

// Tick stops the scripts that have used up their time, and refuses the requests that wait for busy ones.
// Scripts that take turns share the elapsed time, so that none fails because of the others.
func (c *Txns) Tick() {
	long, now := &c.Work.Long, c.Time.MonoMillis
	elapsed, sharing := now-long.tickedAt, int64(0)
	long.tickedAt = now
	for _, t := range long.txns {
		if t.computes() {
			sharing++
		}
	}
	for _, t := range slices.Clone(long.txns) {
		millis := t.long.takeMillis(now, elapsed)
		if l, limit := t.long, c.Config.ScriptMillis; t.computes() {
			if l.usedMicros += 1000 * millis / max(1, sharing); limit > 0 && l.usedMicros >= 1000*limit {
				c.Event(step.Event{Kind: step.EventScriptTimedOut, N: now - l.startedAt})
				c.abort(t, fault.OK, fmt.Sprintf("ERR the script exceeded the limit of %d ms (--script-time); nothing was done", limit))
			} else if t.memory.charged > WithReserve(c.Work.TxnBudget()) { // new keys need what it has borrowed
				c.abort(t, fault.OK, c.reportOverBudget())
			}
		}
		c.releaseWrongGuesses(t)
		if k := c.busyFault(t); k != fault.OK && now >= t.long.refuseAt {
			if t.long.refuseAt == 0 {
				c.Event(step.Event{Kind: step.EventScriptBusy, N: now - t.long.startedAt})
			}
			t.long.refuseAt = now + step.TickInterval
			c.refuseWaiting(t, k)
		}
	}
}

// refuseWaiting fails the requests that wait for t's keys with k. Those of t's own client keep waiting, since
// Redis would not have read them yet, and so does background work.
func (c *Txns) refuseWaiting(t *Txn, k fault.Kind) {
	conn := c.request(t).Conn
	var refused Queue
	keys, own := slices.Clone(t.long.awaited), map[*Txn]bool{t: true}
	for i := 0; i < len(keys); i++ {
		if keys[i].Op == noOp {
			continue
		}
		o := c.holder(keys[i])
		var kept Queue
		for !o.Pending.Empty() {
			if r := o.Pending.Pop(); c.mayRefuse(r, conn) {
				refused.Push(r)
			} else if kept.Push(r); r.Origin == FromLock && !own[r.Txn] {
				own[r.Txn], keys = true, append(keys, r.Txn.Keys...) // it holds them until t ends
			}
		}
		o.Pending = kept
	}
	for !refused.Empty() {
		r := refused.Pop()
		if r.Origin != FromLock {
			c.Work.Reply(r, k)
			continue
		}
		waiting := r.Txn
		c.Work.Requests.Release(r)
		if waiting.active() {
			c.abort(waiting, k, "")
		}
	}
}

// mayRefuse reports whether a queued request fails instead of waiting for a busy script of conn.
func (c *Txns) mayRefuse(r *Request, conn step.ConnID) bool {
	switch r.Origin {
	case FromClient:
		return r.Conn != conn
	case FromLock:
		return !r.Txn.active() || c.request(r.Txn).Conn != conn
	}
	return r.Origin == FromEviction || r.Cmd == command.Probe
}
