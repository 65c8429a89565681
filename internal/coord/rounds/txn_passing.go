package rounds

// A transaction cannot give up its keys once a later request of its client has started. If it waited until other
// clients have read their replies, all who want those keys would wait for the slowest download. So it passes the
// waiters for large values, and its reply counts against the budget for transactions as far as it exceeds theirs.
//
// Passing starves nobody. The client's next transactions run one at a time, and so can give up their keys. And once the
// replies that have passed add up to the budget for large values, no further transaction passes until a waiter has
// been served in order.

// passSlowClients reports whether t, which would wait for clients, gets its grant now. If so, it records that.
func (c *Txns) passSlowClients(t *Txn) bool {
	m, large := &t.memory, &c.Work.Memory
	hasAllowance := m.request.passes || large.passed < large.Limit
	if !hasAllowance || !c.mustKeepWantedKeys(t) || !c.fitsBudget(t) {
		return false
	}
	m.request.passes = true
	large.countPassed((m.wanted - m.granted) / (1 + replyCopies))
	c.Work.Stalls.recordGrantWait(c.request(t), c.Time.MonoMillis)
	c.Stats.Passes++
	return true
}

// mustKeepWantedKeys reports whether t is a client's transaction that cannot give up the keys that others want.
func (c *Txns) mustKeepWantedKeys(t *Txn) bool {
	r := c.request(t)
	keepsKeys := t.awaitsMemory() && r.isTransaction() && !c.Work.Stalls.mayArriveLater(r)
	return keepsKeys && c.delaysOtherClient(t, map[*Txn]bool{})
}

// delaysOtherClient reports whether another client waits for a key of t, or of a later transaction of t's client that
// waits for t. It skips the transactions in visited, to which it adds those that it examines.
func (c *Txns) delaysOtherClient(t *Txn, visited map[*Txn]bool) bool {
	visited[t] = true
	keys := t.Keys
	if t.long != nil {
		keys = t.long.awaited
	}
	for _, h := range keys {
		if h.Op == noOp {
			continue
		}
		for r := c.holder(h).Pending.First; r != nil; r = r.Next {
			switch {
			case r.Origin == FromClient && r.Conn != t.client:
				return true
			case r.Origin != FromLock || !r.Txn.active() || visited[r.Txn]:
			case r.Txn.client != t.client || c.delaysOtherClient(r.Txn, visited):
				return true
			}
		}
	}
	return false
}

// renewPassing is called when t gets a grant. If it has waited for its turn, others may pass again.
func (c *Txns) renewPassing(t *Txn) {
	if request := &t.memory.request; request.turn.state == turnReached && !request.passes {
		c.Work.Memory.forgetPassed()
	}
}

func (r *LargeMemory) countPassed(n int64) { r.passed += n }

func (r *LargeMemory) forgetPassed() { r.passed = 0 }
