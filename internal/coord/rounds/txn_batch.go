package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Steps that share keys are written together. When the commands of a step have run, it is joined by
// every step that waits for nothing but its keys:
//
//	run the next step on copies of the records, as those before it have left them →
//	if nothing is wrong with it, the copies take the place of the records →
//	write once what has changed → answer all, in the order in which they ran
//
// So a queue whose jobs all change one key costs one write for all clients that wait.
//
// A step that can't join stays in its lines, where it is the first. So its turn is next, and then it
// stands alone: whatever is wrong with it, no other step shares that. What can't join is a step that
// empties a database, changes large values, needs room of the journal or a repair of what it reads, or
// has reached a limit. One that lacks keys begins again when it is first in line. Nor can one that writes
// join one that has only read, which would have to wait for the write.
//
// Rejected: to let go of keys before they are written. Who reads them then would fail with whoever wrote
// them.
//
// Once the write is under way, only the journal can fail, or the router be replaced. Nobody knows then
// what became of the steps that have written. The others run again.

// maxJoined is how long steps that are written together may keep the core busy, in operations of a
// script. One script may take as much by itself (script.DefaultLimits). Nobody is served meanwhile.
const maxJoined = 500_000

// weight is how long a step keeps the core busy, as Statement.busy says it, with its answer.
func (t *Txn) weight(answer *command.Reply) int64 {
	return 1_000 + t.busy + t.Env.Took + int64(len(answer.Bytes))/128
}

// joinAll lets steps join t, whose commands have run. Whoever comes to the front of a line by that may
// follow.
func (c *Rounds) joinAll(t *Txn) {
	var look []OpID // at whose lines to look
	for i := range t.Keys {
		if r := c.Work.Ops.Get(t.Keys[i].Op).Pending.First; r != nil && r.Txn != nil {
			look = append(look, t.Keys[i].Op)
		}
	}
	if len(look) == 0 || !c.joinable(t) {
		return
	}
	left := maxJoined - t.weight(&c.request(t).Reply)
	for ; len(look) > 0; look = look[1:] {
		r := c.Work.Ops.Get(look[0]).Pending.First
		if r == nil || r.Txn == nil || !c.ready(t, r.Txn, left) {
			continue
		}
		next := r.Txn
		joins := c.join(t, next)
		left -= next.weight(&c.request(next).Reply)
		for i := 0; joins && i < len(next.Keys); i++ {
			look = append(look, c.holder(&next.Keys[i]).ID)
		}
	}
}

// request is what the client of a step has asked for.
func (c *Rounds) request(t *Txn) *Request { return c.Work.Ops.Get(t.Lead).Served.First }

// holder returns the operation that is busy with a key: for the key's step, or for one that it waits
// for. There may be none if the step has not asked for the key yet.
func (c *Rounds) holder(h *LockedKey) *Op {
	if h.Op != noOp {
		return c.Work.Ops.Get(h.Op)
	}
	return c.Work.Cell(h.DB, h.Hash, h.Key)
}

// joinable reports whether others may join t: it can no longer fail by itself.
func (c *Rounds) joinable(t *Txn) bool {
	if len(t.Emptied) > 0 || c.Failed {
		return false
	}
	for i := range t.Keys {
		if o := c.Work.Ops.Get(t.Keys[i].Op); o.Reserved > 0 || t.Keys[i].Record.Writes == 0 && c.lacking(o) != 0 {
			return false
		}
	}
	return true
}

// ready reports whether the step next waits for nothing but keys of t, has read enough of all records,
// and weighs no more than is left.
func (c *Rounds) ready(t, next *Txn, left int64) bool {
	if next.Lead == noOp || next.Makes > 0 || next.weight(&command.Reply{}) > left {
		return false
	}
	for i := range next.Keys {
		h := &next.Keys[i]
		o := c.holder(h)
		switch {
		case o == nil:
			return false
		case o.Txn == next:
			if o.Phase != PhaseLocked || o.Read() && (c.lacksValue(o) || c.lacking(o) != 0) {
				return false
			}
		case o.Txn != t || o.Pending.Empty() || o.Pending.First.Txn != next:
			return false
		default:
			k := &t.Keys[o.Place]
			if k.Needs < h.Needs && k.Record.Writes == 0 || k.Record.Length > wire.LargeValue {
				return false
			}
		}
	}
	return true
}

// join runs the step next after t. It reports whether next is written with t. If not, nothing has
// happened.
func (c *Rounds) join(t, next *Txn) bool {
	n, r := len(next.Keys), c.request(next)
	for i := range next.Keys {
		if h := &next.Keys[i]; h.Op != noOp {
			c.beginRecord(h)
		} else {
			h.Record, h.Undone = t.Keys[c.holder(h).Place].Record.Fork(), false
		}
	}
	answer, refusal := c.runStatements(next, r)
	if next.wrote() && !t.wrote() || refusal != "" || len(next.Keys) > n || len(next.Emptied) > 0 || !c.fitsUnreserved(next) {
		next.Emptied = nil
		return false
	}
	r.Reply, r.Notifications = answer, next.Told
	c.touch(next)
	for i := range next.Keys {
		h := &next.Keys[i]
		o := c.holder(h)
		if h.Op != noOp {
			o.Txn, o.Place = t, int32(len(t.Keys))
			t.Keys = append(t.Keys, *h)
			h.Op = noOp
			continue
		}
		c.Work.Requests.Release(o.Pending.Pop())
		if h.Record.Writes > 0 {
			t.Keys[o.Place].Record = h.Record
		}
	}
	t.Joined = append(t.Joined, next)
	c.Joined++
	return true
}

// fitsUnreserved reports whether there is room for what a step has changed, without any that has to be
// reserved.
func (c *Rounds) fitsUnreserved(t *Txn) bool {
	fits := c.fits(t) == fault.OK
	for i := range t.Keys {
		if o := c.holder(&t.Keys[i]); o.Reserved > 0 {
			c.Hints.Unreserve(&o.Write)
			fits = false
		}
	}
	return fits
}

// endJoined answers the steps that were written with t, which has ended with the fault k.
func (c *Rounds) endJoined(t *Txn, k fault.Kind) {
	joined := t.Joined
	t.Joined = nil
	for _, next := range joined {
		o := c.Work.Ops.Get(next.Lead)
		switch {
		case k == fault.OK:
			c.complete(o)
		case o.MaybeSent:
			o.Fault = fault.Unknown
			c.complete(o)
		default:
			c.startOver(next, o)
		}
	}
}
