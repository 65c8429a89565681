package rounds

import (
	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A transaction whose script accesses unlocked keys extends its locks: it keeps those that it has, and waits
// for the new ones. Deadlocks are prevented by age, as in wound-wait:
//
//   - Every key queue lists its transactions from the oldest to the youngest. An extension inserts its
//     requests accordingly. A transaction that is not overtakable (pipeline_order.go) counts as the oldest.
//   - A transaction that still waits for keys yields a lock that an older one requests. It gets the key back
//     before the requests that were queued behind it.
//
// So a transaction waits only for older ones, and for those that wait for no key. Nothing starves, because
// only older transactions overtake, and the oldest never yields.
//
// Rejected: unlocking all keys and queuing again. A job queue derives each job's key from a counter. While
// one script queued for job 7, the next would take that number, and both would need another key.

// maxExtensions limits how often a transaction extends its locks while the records that it has read stay
// locked. So only a script's own chain of dependent keys can reach the limit.
const maxExtensions = 63

const errNewKeys = "ERR the script accesses different keys on each run: declare them all in KEYS"

// extendLocks requests the keys that t's last run has added, from index held on. t runs again when it has
// them all.
func (c *Txns) extendLocks(t *Txn, lead *Op, held int) {
	t.FlushedDBs = nil
	switch t.extensions++; {
	case t.countOwnKeys() > step.MaxKeys:
		lead.Served.First.Reply = command.Reply{Kind: command.Error, Text: step.ErrTooManyKeys}
		c.rounds.finish(lead)
		return
	case t.extensions > maxExtensions:
		lead.Served.First.Reply = command.Reply{Kind: command.Error, Text: errNewKeys}
		c.rounds.finish(lead)
		return
	case c.Work.Requests.Live+len(t.Keys)-held > c.Config.MaxOperations:
		c.rounds.fail(lead, fault.Busy)
		return
	case c.mayPassWaiting(t):
		c.suspend(t, lead)
		return
	}
	c.choosePrefetches(t, held)
	c.Work.FreeMemory(lead) // a transaction that waits for a key holds no memory: see LargeMemory
	t.Admitted, t.Large = false, 0
	t.Left = len(t.Keys) - held + 1 // the extra count keeps t from running inside the loops
	for i := held; i < len(t.Keys); i++ {
		c.queueByAge(t, i)
	}
	for i := range t.Keys {
		t.Keys[i].Record = command.Record{}
	}
	for i := range t.Keys {
		o := c.holder(&t.Keys[i])
		if o != nil && (c.mustYield(o) || i < held && t.Lead != noOp && o.holdsLargeValueOf(t)) {
			c.yieldKey(o)
		}
	}
	c.Work.Memory.Admit()
	c.countReadyKey(t)
}

// holdsLargeValueOf reports whether o locks a key for t, and has read a large value.
func (o *Op) holdsLargeValueOf(t *Txn) bool {
	return o.Txn == t && o.Phase == PhaseLocked && len(o.ReadValue) > wire.LargeValue
}

// countReadyKey records that t waits for one key fewer, and runs t if that was the last.
func (c *Txns) countReadyKey(t *Txn) {
	if t.Left--; t.Left == 0 && t.Lead != noOp {
		c.runTxn(t)
	}
}

// newLockRequest returns a request for the key t.Keys[index].
func (c *Txns) newLockRequest(t *Txn, index int) *Request {
	h, r := &t.Keys[index], c.Work.Requests.Alloc()
	r.Origin, r.DB, r.Hash, r.Partition = FromLock, h.DB, h.Hash, h.Hash.Partition()
	r.Key = append(r.Key[:0], h.Key...)
	r.Txn, r.KeyIndex, r.overtakable = t, int32(index), t.ticket != 0
	return r
}

// queueByAge requests the key t.Keys[index], ahead of all younger transactions. If the key's holder may have
// to yield it, the request also precedes the commands that wait behind that holder.
func (c *Txns) queueByAge(t *Txn, index int) {
	r, o := c.newLockRequest(t, index), c.holder(&t.Keys[index])
	if o == nil {
		c.rounds.Enqueue(r)
		return
	}
	older := func(r *Request) bool { return r.Txn != nil && r.Txn.ticket < t.ticket }
	if o.Pending.Empty() || older(o.Pending.Last) {
		o.Pending.Push(r)
		return
	}
	passesCommands := o.Txn != nil && !o.Txn.Ran && o.Txn.ticket >= t.ticket
	var ahead Queue
	for q := &o.Pending; !q.Empty() && (older(q.First) || q.First.Txn == nil && !passesCommands); {
		ahead.Push(q.Pop())
	}
	ahead.Push(r)
	o.Pending.prepend(ahead)
}

// mustYield reports whether o locks a key that an older transaction requests, for a transaction that still
// waits for other keys.
func (c *Txns) mustYield(o *Op) bool {
	t, next := o.Txn, o.Pending.First
	if t == nil || o.Phase != PhaseLocked || t.Lead == noOp || t.Ran || t.Admitted || t.Left == 0 {
		return false
	}
	return next != nil && next.Txn != nil && next.Txn.ticket < t.ticket
}

// yieldKey unlocks o's key and requests it again, unless it was only prefetched.
func (c *Txns) yieldKey(o *Op) {
	t, h := o.Txn, &o.Txn.Keys[o.KeyIndex]
	if c.mustYield(o) {
		t.extensions = 0 // the record may change, and with it the keys that the script needs
	}
	if !h.prefetched {
		t.Left++
		c.queueByAge(t, int(o.KeyIndex))
	}
	h.Op, o.Txn = noOp, nil
	c.unlockKey(o)
}

// restart reruns a transaction whose batch has failed, or that was suspended. It holds no locks.
func (c *Txns) restart(t *Txn, lead *Op) {
	if c.Work.Requests.Live+len(t.Keys) > c.Config.MaxOperations {
		c.rounds.fail(lead, fault.Busy)
		return
	}
	for i := range t.Keys {
		t.Keys[i].Record, t.Keys[i].borrowed = command.Record{}, false
	}
	c.joinQueues(lead, t)
}
