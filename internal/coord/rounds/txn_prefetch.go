package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Scripts that derive keys from a shared counter could not be batched if each had to lock its own new keys.
// So a transaction that extends its locks runs the scripts behind it speculatively, and prefetches the idle
// keys that they access: it locks and reads them together with its own. When those scripts join its batch
// (txn_batch.go), they borrow the keys.
//
// A speculative run is a guess, and has no effect other than these locks. A prefetched key never fails its
// transaction: if anything is wrong with it, it is unlocked.

// choosePrefetches adds to t the keys that the scripts behind it will probably need. It examines one queue:
// that of the first locked key that t has written and that has waiters. t's records are left as the last
// speculative run wrote them.
func (c *Txns) choosePrefetches(t *Txn) {
	var r *Request
	for i := 0; i < t.held && r == nil; i++ {
		if t.Keys[i].Record.Writes > 0 {
			r = c.holder(t.Keys[i]).Pending.First
		}
	}
	for left := maxBatchCost - t.totalCost(&command.Reply{}); r != nil && left > 0; r = r.Next {
		next := r.Txn
		if next == nil || next.Lead == noOp || next.needs == command.Nothing || next.long != nil {
			return
		}
		left -= c.speculate(t, next)
	}
}

// speculate runs next on t's records, and stores its changes there. It returns the cost of the run.
func (c *Txns) speculate(t, next *Txn) (cost int64) {
	n, runs, work := len(next.Keys), next.Runs, next.work
	for i := range next.Keys {
		h := next.Keys[i]
		if k := t.findKey(h); k != nil {
			h.Record = k.Record.Fork()
		} else if h.Op != noOp && c.holder(h).Phase == PhaseLocked && !c.reads.lacksValue(c.holder(h)) {
			c.beginRecord(h, c.Time.Expiry)
		}
	}
	next.lender = t
	reply, _, _ := c.runOrdinary(next, c.Work.beginRun(nil))
	for i := range next.Keys {
		h := next.Keys[i]
		k := t.findKey(h)
		if k == nil && i >= n && c.mayPrefetch(h) && t.memory.used() < t.memory.limit/smallShare/2 {
			at := t.keyIndex(h.DB, h.Key)
			k = t.Keys[at]
			k.prefetched, k.Uses, k.Needs = true, h.Uses, h.Needs
		}
		if k != nil && h.Record.Writes > 0 {
			k.Record = h.Record
		}
	}
	cost = next.totalCost(&reply)
	next.discardRun(n)
	next.Runs, next.work = runs, work
	return cost
}

// mayPrefetch reports whether a key can probably be locked and read without delay.
func (c *Txns) mayPrefetch(h *LockedKey) bool {
	up, slow := c.Peers.Up(h.Hash.Partition())
	return up&^slow != 0 && c.holder(h) == nil
}

// dropBadPrefetches removes the prefetched keys that t has lost or guessed wrongly, or that need a fetch or
// late correction.
func (c *Txns) dropBadPrefetches(t *Txn) {
	var dropped []*Op
	kept := 0
	for i := range t.Keys {
		h := t.Keys[i]
		if h.prefetched && (h.Op == noOp || t.long != nil && t.long.ahead.wrong || c.reads.lacksValue(c.holder(h)) || c.reads.staleCopies(c.holder(h)) != 0) {
			t.memory.forgetKey(h)
			if t.keyIndexes = nil; h.Op != noOp {
				o := c.holder(h)
				o.Txn, h.Op, dropped = nil, noOp, append(dropped, o)
			}
			continue
		}
		if kept < i {
			c.holder(h).KeyIndex, t.Keys[kept] = int32(kept), h
		}
		kept++
	}
	t.Keys = t.Keys[:kept]
	for _, o := range dropped {
		c.unlockKey(o)
	}
}

// countOwnKeys returns the number of keys that t has not merely prefetched.
func (t *Txn) countOwnKeys() (n int) {
	for i := range t.Keys {
		if !t.Keys[i].prefetched {
			n++
		}
	}
	return n
}

// findKey returns t's entry for a key of another transaction, or nil.
func (t *Txn) findKey(h *LockedKey) *LockedKey {
	if at := t.searchKey(h.DB, h.Hash, h.Key); at >= 0 {
		return t.Keys[at]
	}
	return nil
}

// borrowKeys gives the keys from this index on the lender's records, if it has read enough of them.
func (t *Txn) borrowKeys(from int) {
	for i := from; t.lender != nil && i < len(t.Keys); i++ {
		h := t.Keys[i]
		if k := t.lender.findKey(h); k != nil && k.Record.Known() >= h.Needs && k.Record.Length <= wire.LargeValue {
			h.Record, h.borrowed = k.Record.Fork(), true
		}
	}
}

// borrowedAll reports whether the lender had all of t's keys from this index on, and t may overtake the
// requests that wait for them: those behind an open transaction are overtakable.
func (c *Txns) borrowedAll(lender, t *Txn, from int) bool {
	return !slices.ContainsFunc(t.Keys[from:], func(h *LockedKey) bool {
		return !h.borrowed || !lender.open && !c.holder(h).Pending.Empty()
	})
}
