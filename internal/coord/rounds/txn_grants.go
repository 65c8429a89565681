package rounds

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/memory"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// This file decides which of the runs that wait for memory gets it: see txn_memory.go.
//
// A run waits first for clients, if they have not read enough of their replies, and then for other transactions.
// Only the second wait is in the order of arrival, so a slow client delays no run that adds nothing to the unsent
// replies.
//
// A run does not wait while it holds keys that others want. It gives them up, keeps its place in the queue, and is
// recalled when its memory is free. A command that has become a transaction keeps its key, and may skip its turn among
// the large values instead.

// grantRequest is a transaction's place in Work.grants.
type grantRequest struct {
	queued   bool
	recalled bool        // it has given up its keys, and may now lock them again
	recalls  int64       // how often that has happened
	turn     memory.Turn // among the reservations of large values; a transaction takes only one
	since    int64       // the start of its wait, as Now.Mono; 0 if it does not wait
	yieldAt  int64       // from when it gives up keys that others want, in monotonic milliseconds
	refuseAt int64       // see expectUngrantedMemory; in monotonic milliseconds, or 0
	overdue  bool        // see assertKeysGivenUp
}

// awaitGrant suspends t's run until it has the memory that it wants.
func (c *Txns) awaitGrant(t *Txn) {
	m, now := &t.memory, c.Time.MonoMillis
	if m.wanted == 0 {
		return
	}
	c.Work.joinGrants(t)
	m.request.since = cmp.Or(m.request.since, c.Time.LastMono)
	m.request.recalled, m.request.overdue = false, false
	// A restart discards the run's work. So others may wait for as long again as that has taken. They wait longer after
	// each recall, or later transactions could take the memory whenever t is locking its keys again.
	worked := t.long.workClock(now) - t.long.runBeganAt
	if m.bulk && worked < step.TickInterval {
		worked = 0 // its commit takes longer
	}
	m.request.yieldAt = now + worked + m.request.recalls*step.TickInterval
	t.long.run.AwaitResources(func() bool { return m.wanted == 0 })
}

// joinGrants adds a transaction to the queue, unless it has a place there.
func (c *Work) joinGrants(t *Txn) {
	if !t.memory.request.queued {
		t.memory.request.queued = true
		c.grants = append(c.grants, t)
	}
}

// leaveGrants removes a transaction that has ended from the queue.
func (c *Work) leaveGrants(t *Txn) {
	if t.memory.request.queued {
		t.memory.request.queued = false
		c.grants = slices.DeleteFunc(c.grants, func(other *Txn) bool { return other == t })
	}
}

// awaitsMemory reports whether t's run is waiting for a grant. A new or recalled one may first wait for admission.
func (t *Txn) awaitsMemory() bool {
	m := &t.memory
	return m.wanted > 0 && m.request.queued && !m.request.recalled && t.inLongRun() && t.long.run.Waiting()
}

// awaitsRecall reports whether t waits for a grant without its keys.
func (t *Txn) awaitsRecall() bool {
	m := &t.memory
	return t.state == txnSuspended && m.request.queued && m.wanted > 0 && !m.request.recalled
}

func (t *Txn) awaitsGrant() bool { return t.awaitsMemory() || t.awaitsRecall() }

// AwaitsGrants reports whether any transaction is waiting for a grant.
func (c *Work) AwaitsGrants() bool { return slices.ContainsFunc(c.grants, (*Txn).awaitsGrant) }

// grantPass is what grantMemory knows about the transactions that are earlier in the queue.
type grantPass struct {
	blocked       bool // one waits for other transactions
	behindScript  bool // it may do so for a minute
	relocking     bool // one was recalled, and will ask for the free memory once it has its keys
	releaseIsNear bool // one is about to release its memory, so a preemption would only discard work
	bulkIsNear    bool // a bulk transaction is about to commit

	waiting map[step.ConnID]bool // the clients of those that still wait
}

func (p *grantPass) addWaiting(t *Txn) {
	if p.waiting == nil {
		p.waiting = map[step.ConnID]bool{}
	}
	p.waiting[t.client] = true
}

// grantMemory serves the transactions that wait for memory.
func (c *Txns) grantMemory() {
	var earlier grantPass
	for _, t := range c.Work.grants {
		switch {
		case !t.awaitsGrant():
		case c.isDue(t, &earlier):
			c.grant(t)
		default:
			c.discountTurn(t, &earlier)
			earlier.addWaiting(t)
			c.freeWantedKeys(t)
		}
		earlier.relocking = earlier.relocking || c.isRelocking(t)
		earlier.releaseIsNear = earlier.releaseIsNear || t.releasesGrantSoon()
		earlier.bulkIsNear = earlier.bulkIsNear || t.memory.bulk && t.releasesGrantSoon()
	}
}

// isDue reports whether t's wait for a grant is over.
func (c *Txns) isDue(t *Txn, earlier *grantPass) bool {
	return !c.awaitsClients(t, earlier) && !c.awaitsBulk(t, earlier) && c.isNextTxn(t, earlier)
}

// isNextTxn reports whether t need not wait for other transactions. If it must, isNextTxn notes that in earlier.
func (c *Txns) isNextTxn(t *Txn, earlier *grantPass) bool {
	modest := t.memory.wanted <= t.memory.limit/modestShare
	switch {
	case c.mayBlockAllGranted(t) && c.fitsBudget(t):
		return true
	case earlier.blocked:
		return modest && earlier.behindScript && c.hasRoomFor(t)
	case earlier.relocking && (!modest || t.memory.bulk) && !c.holdsWantedKeys(t):
		return false
	case c.hasRoomFor(t):
		return true
	case !earlier.releaseIsNear && !c.expectMemory(t) && !c.expectUngrantedMemory(t):
		return true // no memory will be released, so it gets the reserve or an error
	}
	earlier.blocked = true
	earlier.behindScript = slices.ContainsFunc(c.Work.grants, (*Txn).scriptHoldsMuch)
	return false
}

// mayBlockAllGranted reports whether t holds keys that others want, while the transactions with grants all wait for
// locks. They may be waiting for t, so it must not wait for their memory if it can avoid that.
func (c *Txns) mayBlockAllGranted(t *Txn) (found bool) {
	if !c.holdsWantedKeys(t) {
		return false
	}
	for _, other := range c.Work.grants {
		if other == t || other.memory.granted == 0 {
			continue
		}
		if other.state != txnAcquiring || c.awaitsTransfer(other) {
			return false
		}
		found = true
	}
	return found
}

// scriptHoldsMuch reports whether t is a script that has more than a modest grant, and waits for no more.
func (t *Txn) scriptHoldsMuch() bool {
	return t.runsScript() && t.memory.granted > t.memory.limit/modestShare && !t.awaitsMemory()
}

// isRelocking reports whether t was recalled, and makes progress with its keys.
func (c *Txns) isRelocking(t *Txn) bool {
	if t.state == txnSuspended && c.Work.Database.owner != nil {
		return false // t waits for the database lock, and the lock for the transactions that would wait for t
	}
	return t.memory.request.recalled && c.Time.MonoMillis-t.long.progressAt < c.Config.DeadlineMillis
}

// freeWantedKeys is called while t waits for a grant. It makes t give up its keys if others want them. The attempt
// of a blocked client does so only to prevent a deadlock, because later commands would take its element.
func (c *Txns) freeWantedKeys(t *Txn) {
	r := c.request(t)
	if !t.awaitsMemory() || r.waited || !c.holdsWantedKeys(t) {
		return
	}
	isOverdue := r.isTransaction() && c.Time.MonoMillis >= t.memory.request.yieldAt
	if isOverdue || (r.isTransaction() || t.ticket != 0) && c.blocksGranted(t) {
		t.restart(ReasonKeysWanted)
	}
}

// holdsWantedKeys reports whether a request waits for one of t's keys.
func (c *Txns) holdsWantedKeys(t *Txn) bool { return slices.ContainsFunc(t.long.awaited, c.isWanted) }

// isWanted reports whether a request waits for a locked key.
func (c *Txns) isWanted(h *LockedKey) bool { return h.Op != noOp && !c.holder(h).Pending.Empty() }

// releasesGrantSoon reports whether t has a grant, and waits for neither keys nor memory. A script does not count,
// because it may run for a minute.
func (t *Txn) releasesGrantSoon() bool {
	return t.memory.granted > 0 && t.state == txnRunning && !t.awaitsMemory() && !t.runsScript()
}

// grant gives t the memory that it wants, or refuses t if that would exceed the reserve or the total. A transaction
// without its keys is only recalled, because it could not be preempted while it waits for them.
func (c *Txns) grant(t *Txn) {
	c.EndWait(&c.request(t).timing, step.WaitMemory)
	switch m := &t.memory; {
	case t.state == txnSuspended:
		m.request.recalled, t.long.progressAt = true, c.Time.MonoMillis
		m.request.recalls++
	case m.wanted > m.limit-c.Work.TxnWithheld || !c.tryCharge(t, m.wanted):
		c.abort(t, fault.NoTxnMemory, "")
	default:
		m.granted, m.wanted = m.wanted, 0
		c.RecordMemoryWait(step.TxnBudget, m.request.since)
		m.request.since, m.request.refuseAt = 0, 0
	}
}

// blocksGranted reports whether a transaction with a grant waits for one of t's keys.
func (c *Txns) blocksGranted(t *Txn) bool {
	for _, h := range t.long.awaited {
		if h.Op == noOp {
			continue
		}
		for r := c.holder(h).Pending.First; r != nil; r = r.Next {
			if r.Origin == FromLock && r.Txn.active() && r.Txn.memory.granted > 0 {
				return true
			}
		}
	}
	return false
}

// replyBytes returns an estimate of the reply for which t wants its grant.
func (m *txnMemory) replyBytes() int64 { return m.wanted / (1 + replyCopies) }

// mayReplyAtLength reports whether t may build a reply that does not fit into the headroom of large values.
func (c *Txns) mayReplyAtLength(t *Txn) bool {
	return t.memory.large && !c.Work.Memory.IsSmallReply(t.memory.replyBytes())
}

// excessUnsent returns the bytes of unsent replies above the budget for large values. Only the replies of
// transactions cause many. The limit is the configured one, by which clients that do not read are disconnected.
func (c *Txns) excessUnsent() int64 { return max(0, c.Work.Memory.Handed-c.Work.Memory.Limit) }

// awaitsClients reports whether t must wait until clients have read more of their replies. A long reply takes its
// turn among the reservations of large values, which transactions could otherwise starve. A client's
// transactions take their turns one after another, or its whole pipeline would pass at once.
func (c *Txns) awaitsClients(t *Txn, earlier *grantPass) bool {
	m, turn := &t.memory, &t.memory.request.turn
	if !c.mayReplyAtLength(t) {
		return c.excessUnsent()+m.wanted > m.limit
	}
	if !turn.IsTaken() && !earlier.waiting[t.client] {
		*turn = c.Work.Memory.TakeTurn(t.client, m.replyBytes())
	}
	c.Work.Memory.AdvanceTurn(turn)
	awaitsTurn := !turn.IsReached() && !c.maySkipTurn(t)
	return awaitsTurn || c.excessUnsent() > 0
}

// maySkipTurn reports whether t must keep keys that others want, while no reservation waits for unsent replies. Such
// transactions cannot starve the queue: once their replies stop it, the first waiter gets freed memory before they do.
func (c *Txns) maySkipTurn(t *Txn) bool {
	keepsKeys := t.awaitsMemory() && !c.request(t).isTransaction()
	return keepsKeys && !c.Work.Memory.IsMostlyUnsent() && c.holdsWantedKeys(t)
}

// hasRoomFor reports whether the memory that t wants is free. One transaction may use the whole budget. The
// other large ones must stay within the budget for large values, and so must the unsent replies if t adds to them.
func (c *Txns) hasRoomFor(t *Txn) bool {
	m, large := &t.memory, &c.Work.Memory
	sum, largest := m.wanted, m.wanted
	for _, other := range c.Work.grants {
		if other != t {
			sum, largest = sum+other.memory.granted, max(largest, other.memory.granted)
		}
	}
	others := sum - largest
	if others > large.Available() || c.mayReplyAtLength(t) && others+large.Handed > large.Limit {
		return false
	}
	return c.fitsBudget(t)
}

// fitsBudget reports whether the budget for transactions has the memory that t wants.
func (c *Txns) fitsBudget(t *Txn) bool {
	m, limit := &t.memory, t.memory.limit
	if m.wanted <= limit/modestShare {
		limit += limit / reserveShare / 2
	}
	return c.excessUnsent()+c.Work.TxnBytes-m.charged+m.wanted <= limit
}

// expectMemory reports whether memory will be released while t waits, and preempts a run if necessary. A
// transaction that is stuck waiting for a key does not count, because it may be waiting for t.
func (c *Txns) expectMemory(t *Txn) bool {
	expected := c.excessUnsent() > 0
	for _, other := range slices.Backward(c.Work.grants) {
		switch {
		case other == t || other.memory.granted == 0:
		case other.awaitsMemory():
			other.restart(ReasonPreempted)
			return true
		case other.state != txnAcquiring || c.Time.MonoMillis-other.long.progressAt < c.Config.DeadlineMillis:
			expected = true
		case !expected:
			expected = c.awaitsTransfer(other)
		}
	}
	return expected
}

// expectUngrantedMemory reports whether t, which would be refused, waits for the transactions without a grant. It
// preempts one that waits for a grant with values that it has read. The others end or ask for a grant, but new ones may
// follow them, so that wait is limited.
func (c *Txns) expectUngrantedMemory(t *Txn) bool {
	m, now := &t.memory, c.Time.MonoMillis
	if c.Work.TxnBytes-m.charged+m.wanted <= WithReserve(m.limit) {
		return false
	}
	for _, other := range slices.Backward(c.Work.grants) {
		if other != t && other.awaitsMemory() && other.memory.values > 0 {
			other.restart(ReasonPreempted)
			return true
		}
	}
	m.request.refuseAt = cmp.Or(m.request.refuseAt, now+c.Config.DeadlineMillis)
	return now < m.request.refuseAt
}

// awaitsTransfer reports whether a server is reading or writing a key for which t has queued, or for which the
// holders of its keys wait in turn. Under load or in a stall that can take longer than a deadline, but it ends without
// any other transaction.
func (c *Txns) awaitsTransfer(t *Txn) bool { return c.findTransfer(t, map[*Txn]bool{}) }

// findTransfer is awaitsTransfer without the transactions in visited, to which it adds those that it examines.
func (c *Txns) findTransfer(t *Txn, visited map[*Txn]bool) bool {
	visited[t] = true
	for _, h := range t.Keys[:len(t.Keys)-t.unqueued] {
		o := c.Work.ActiveOp(h.DB, kv.HashKey(h.DB, h.Key), h.Key)
		if o == nil {
			continue
		}
		switch o.Phase {
		case PhaseRead, PhaseFetch, PhaseMemory, PhaseRow, PhaseSettle:
			return true
		case PhaseLocked:
			holderWaits := o.Txn != nil && o.Txn.state == txnAcquiring
			if holderWaits && !visited[o.Txn] && c.findTransfer(o.Txn, visited) {
				return true
			}
		}
	}
	return false
}

// shrink releases all that t can get again: the keys that it has not declared, and its values. t must
// have no run, and wait for no key.
func (c *Txns) shrink(t *Txn) {
	var derived []*Op
	for i, h := range t.Keys {
		switch {
		case h.Op == noOp:
		case i >= t.declared:
			o := c.holder(h)
			o.Txn, h.Op, derived = nil, noOp, append(derived, o)
		case h.read > 0:
			t.dropValue(c.holder(h))
		}
	}
	c.discardRun(t, t.declared)
	t.held, t.spare, t.keyIndexes, t.memory.granted, t.long.ahead = t.declared, nil, nil, 0, lookahead{}
	c.Work.setCharge(t, min(t.memory.charged, t.memory.used()))
	for _, o := range derived {
		c.unlockKey(o)
	}
}
