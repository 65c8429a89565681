package rounds

// A key is congested while its round waits for large memory, which takes seconds if slow clients have that. A
// transaction that queued for such a key and for others would keep those others meanwhile. So it postpones them until
// it has the congested keys. It then gets them as a script gets undeclared keys, and so must be open.

// splitByCongestion returns the indexes of t's congested keys and of its other keys. Both are nil unless t should
// postpone the others. Call it before t joins its queues.
func (c *Txns) splitByCongestion(t *Txn) (congested, others []int) {
	if c.Work.Memory.heavy.empty() || c.Work.locksGradually(t) {
		return nil, nil
	}
	if r := c.request(t); !r.isTransaction() || r.waited {
		return nil, nil // later requests of its client may have started
	}
	for i, h := range t.Keys {
		if o := c.holder(h); o != nil && o.Phase == PhaseMemory {
			congested = append(congested, i)
		} else {
			others = append(others, i)
		}
	}
	if congested == nil || others == nil {
		return nil, nil
	}
	return congested, others
}

// lockPostponed requests the keys that t has postponed. Call it instead of t's run.
func (c *Txns) lockPostponed(t *Txn) {
	keys := t.postponed
	t.postponed = nil
	c.Stats.Postponements++
	c.lockByAge(t, keys)
}

// lockByAge makes t wait for the keys with these indexes, and takes them from younger transactions that wait.
func (c *Txns) lockByAge(t *Txn, keys []int) {
	t.beginRequests()
	t.expectKeys(len(keys))
	for _, i := range keys {
		c.queueByAge(t, i)
	}
	for _, i := range keys {
		c.takeFromYounger(t.Keys[i])
	}
	c.yieldContested(t)
	c.endRequests(t)
}
