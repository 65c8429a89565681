package rounds

import (
	"fmt"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// All transactions share one memory budget, Config.TxnBytes. A transaction that needs more than the whole of
// it is refused. Small ones have a reserve beyond it, so that large ones never delay them.
//
// A run that grows large waits for its memory, in the order of arrival. Unlike a holder of LargeMemory, it
// cannot know its needs in advance. So if several wait while they hold memory, the latest is preempted: it
// releases what it can, and starts again once that amount is free.
//
// Declared keys are locked before the first run, and cannot wait. If their memory is not free, the client
// gets BUSY.

const (
	// lockBytes is the memory of a locked key without its name and value: a LockedKey, an Op and a Request.
	// writeBytes is what a write adds: its hint, events and journal rows.
	lockBytes, writeBytes = 1280, 512
	// keyCopies, writeCopies and replyCopies are how often a name, a written value and a reply are in memory.
	keyCopies, writeCopies, replyCopies = 4, 2, 2
	// notificationBytes is the memory of a keyChange and of its step.Change.
	notificationBytes = 256
	// A transaction is small up to 1/smallShare of the budget. The reserve is 1/reserveShare of it.
	smallShare, reserveShare = 256, 8
)

// txnMemory is the memory of one transaction, in bytes.
type txnMemory struct {
	limit int64 // Config.TxnBytes

	locks  int64
	values int64 // that were read
	run    int64 // written values, notifications, finished replies and the objects of a script
	reply  int64 // of the latest command

	charged int64 // its part of Work.TxnBytes, which does not shrink while it runs
	granted int64 // what it may use as a large transaction; 0 if it is not one
	wanted  int64 // the grant for which its run waits, or 0
}

func (m *txnMemory) used() int64 { return m.locks + m.values + m.run + m.reply }

func (m *txnMemory) addKey(h *LockedKey) { m.locks += lockBytes + keyCopies*int64(len(h.Key)) }

func (m *txnMemory) forgetKey(h *LockedKey) {
	m.locks -= lockBytes + keyCopies*int64(len(h.Key))
	m.setValue(h, nil)
}

// setValue records the value that was read for a key.
func (m *txnMemory) setValue(h *LockedKey, value []byte) {
	m.values, h.read = m.values+int64(len(value))-h.read, int64(len(value))
}

// WithReserve returns the most memory that all transactions use with this budget.
func WithReserve(budget int64) int64 { return budget + budget/reserveShare }

// Charged returns t's part of Work.TxnBytes.
func (t *Txn) Charged() int64 { return t.memory.charged }

// setCharge sets t's part of the budget.
func (c *Work) setCharge(t *Txn, bytes int64) {
	c.TxnBytes, t.memory.charged = c.TxnBytes+bytes-t.memory.charged, bytes
}

// tryCharge raises t's part of the budget to bytes if they are free, and reports whether t has that much. A
// long run may use the reserve for a value that arrives, because it waits for a grant before it continues.
func (c *Txns) tryCharge(t *Txn, bytes int64) bool {
	m, limit := &t.memory, t.memory.limit
	if bytes <= m.charged {
		return true
	}
	if bytes <= limit/smallShare || t.running() {
		limit = WithReserve(limit)
	}
	if bytes > m.limit || c.Work.TxnBytes-m.charged+bytes > limit {
		return false
	}
	c.Work.setCharge(t, bytes)
	return true
}

// abortForMemory ends a transaction whose keys and values do not fit.
func (c *Txns) abortForMemory(t *Txn) {
	if t.memory.used() > t.memory.limit {
		c.abort(t, fault.OK, c.reportOverBudget())
	} else {
		c.abort(t, fault.NoTxnMemory, "")
	}
}

// reportOverBudget emits the event for a transaction that exceeds the whole budget, and returns its error.
func (c *Txns) reportOverBudget() string {
	c.Event(step.Event{Kind: step.EventTxnRefused})
	return fmt.Sprintf("ERR the command, script or transaction needs more than %d bytes of memory (--transaction-budget); nothing was done", c.Config.TxnBytes)
}

// reserve adds to the memory of t's run, or subtracts from it. It may suspend or abort the run.
func (c *Txns) reserve(t *Txn, bytes int64) {
	if t.memory.run += bytes; bytes > 0 {
		c.ensureMemory(t, 0)
	}
}

// ensureMemory returns once t's run may use extra bytes more than it does. It may suspend or abort the run.
func (c *Txns) ensureMemory(t *Txn, extra int64) {
	m := &t.memory
	switch bytes := m.used() + extra; {
	case bytes <= m.granted, bytes <= m.limit/smallShare && c.tryCharge(t, bytes):
	case bytes > m.limit:
		t.requireExactRun()
		t.refuse(c.reportOverBudget())
	default:
		t.Env.Trees.RequireLongRun()
		m.wanted = min(m.limit, bytes+bytes/16) // so that it need not ask for each command
		t.awaitGrant()
	}
}

func (t *Txn) awaitGrant() { t.long.run.Await(func() bool { return t.memory.wanted == 0 }) }

// awaitsMemory reports whether t's run is waiting for a grant.
func (t *Txn) awaitsMemory() bool { return t.memory.wanted > 0 && t.running() && t.long.run.Waiting() }

// AwaitMemory reports whether any run is waiting for a grant.
func (l *LongTxns) AwaitMemory() bool { return slices.ContainsFunc(l.txns, (*Txn).awaitsMemory) }

// grantMemory serves the runs that wait for memory, in the order of their arrival.
func (c *Txns) grantMemory() {
	for _, t := range c.Work.Long.txns {
		if !t.awaitsMemory() {
			continue
		}
		if !c.hasRoomFor(t) && c.expectMemory(t) {
			return
		}
		if m := &t.memory; c.tryCharge(t, m.wanted) {
			m.granted, m.wanted = m.wanted, 0
		} else {
			c.abort(t, fault.NoTxnMemory, "")
		}
	}
}

// hasRoomFor reports whether the memory that t wants is free. One transaction may use the whole budget. The
// other large ones, and the replies that are being sent, must stay within the budget for large values.
func (c *Txns) hasRoomFor(t *Txn) bool {
	m, unsent := &t.memory, c.Work.Memory.Handed
	sum, largest := unsent+m.wanted, m.wanted
	for _, other := range c.Work.Long.txns {
		if other != t {
			sum, largest = sum+other.memory.granted, max(largest, other.memory.granted)
		}
	}
	return sum-largest <= c.Work.Memory.Limit && unsent+c.Work.TxnBytes-m.charged+m.wanted <= m.limit
}

// expectMemory reports whether memory will be released while t waits, and preempts a run if necessary. A
// transaction that is stuck waiting for a key does not count, because it may be waiting for t.
func (c *Txns) expectMemory(t *Txn) bool {
	expected := c.Work.Memory.Handed > 0
	for _, other := range slices.Backward(c.Work.Long.txns) {
		switch {
		case other == t || other.memory.granted == 0:
		case other.awaitsMemory():
			other.long.preempted = true
			other.long.run.Cancel(fault.OK, "")
			return true
		case other.Ran || other.Left == 0 || c.Time.MonoMillis-other.long.progressAt < c.Config.DeadlineMillis:
			expected = true
		}
	}
	return expected
}

// shrink releases all that t can get again: the keys that it has not declared, and its large values. t must
// have no run, and wait for no key.
func (c *Txns) shrink(t *Txn) {
	var derived []*Op
	for i, h := range t.Keys {
		switch {
		case h.Op == noOp:
		case i >= t.declared:
			o := c.holder(h)
			o.Txn, derived = nil, append(derived, o)
		case h.read > wire.LargeValue:
			o := c.holder(h)
			o.ReadValue, o.Responses.Value, o.fetchesLarge = nil, kv.Head{}, false
			t.memory.setValue(h, nil)
		}
	}
	t.discardRun(t.declared)
	t.held, t.spare, t.keyIndexes, t.memory.granted, t.long.ahead = t.declared, nil, nil, 0, lookahead{}
	c.Work.setCharge(t, min(t.memory.charged, t.memory.used()))
	for _, o := range derived {
		c.unlockKey(o)
	}
}
