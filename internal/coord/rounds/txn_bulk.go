package rounds

import "slices"

// A replicated journal commits one step at a time, and a small transaction waits for the step in flight and then for
// its own. So that at most one of the two is long, bulk transactions, which write megabytes, take turns: each waits in
// the queue for grants until the commit group of the one before has replied. Like any run in that queue, it gives up
// the keys that others want, unless a later request of its client has started.

// countWritten adds to the size of the values that t's run has written.
func (c *Txns) countWritten(t *Txn, bytes int64) {
	m := &t.memory
	m.written += bytes
	if m.written >= c.Config.MinBulkBytes && c.Config.ReplicatedJournal && c.involvesOtherKeys(t) {
		m.bulk = c.request(t).isTransaction()
	}
}

// recordIfBulk is called when t joins the commit group g.
func (c *Work) recordIfBulk(t *Txn, g *commitGroup) {
	if t.memory.bulk {
		c.bulkGroup = g
	}
}

// followsBulk reports whether the latest bulk transaction has yet to reply, or the commit group that has waited for it
// is still open.
func (c *Work) followsBulk() bool {
	bulk, open := c.bulkGroup, c.Commits.open
	return bulk.unanswered() || bulk != nil && open != nil && open.number == bulk.number+1
}

// mustQueueAsBulk reports whether t needs a grant because another bulk transaction is ahead of it.
func (c *Txns) mustQueueAsBulk(t *Txn) bool {
	if !t.memory.bulk || t.memory.request.queued {
		return false
	}
	return c.Work.followsBulk() || slices.ContainsFunc(c.Work.grants, func(o *Txn) bool { return o.memory.bulk })
}

// awaitsBulk reports whether t's grant waits for another bulk transaction. That one needs no key, so the wait ends.
// A transaction that was recalled does not wait again, or those that pass it while it locks its keys could starve it.
func (c *Txns) awaitsBulk(t *Txn, earlier *grantPass) bool {
	hadTurn := t.memory.request.recalls > 0
	return t.memory.bulk && !hadTurn && (c.Work.followsBulk() || earlier.bulkIsNear)
}

// discountTurn keeps the wait for another bulk transaction out of the waits for memory, since no budget shortens it.
func (c *Txns) discountTurn(t *Txn, earlier *grantPass) {
	if c.awaitsBulk(t, earlier) {
		t.memory.request.since = c.Time.LastMono
	}
}
