package rounds

// A transaction cannot give up its keys once a later request of its client has started, or while it is still queued for
// one of them. Nor can the attempt of a blocked client. If it waited until clients have read their replies, all who
// want those keys would wait for the slowest download. So it passes the waiters for large values, and so does a round
// that it is queued behind.
//
// The frontend holds a reply that has passed in a separate budget, so no waiter waits for that reply to be read.
// Nothing passes while that budget lacks room (step.Effects.ReplyRoom). To spare it, a client's transactions run one at
// a time after one has passed, and so can give up their keys.

// passSlowClients reports whether t, which would wait for clients, gets its grant now. If so, it records that.
func (c *Txns) passSlowClients(t *Txn) bool {
	m, r := &t.memory, c.request(t)
	if keepsKeys := t.awaitsMemory() && !c.Work.Stalls.mayArriveLater(r); !keepsKeys {
		return false
	}
	fits := m.estimateReply(m.wanted) <= c.replyRoomFor(t) && c.fitsBudget(t)
	if !fits || !c.needsToPass(t) {
		return false
	}
	if !r.hasPassed {
		c.Stats.PassedTxns++
	}
	r.hasPassed = true
	c.Work.Stalls.recordGrantWait(r, c.Time.MonoMillis)
	return true
}

// needsToPass reports whether t's wait delays other clients. A command that has become a transaction is judged as its
// round would be.
func (c *Txns) needsToPass(t *Txn) bool {
	if c.request(t).isTransaction() || len(t.Keys) != 1 {
		return c.delaysOtherClient(t, map[*Txn]bool{})
	}
	key := t.Keys[0]
	return key.Op != noOp && c.blocksOtherKeys(c.holder(key))
}

// estimateReply returns about the longest reply that the current run can build with a grant of this size.
func (m *txnMemory) estimateReply(grant int64) int64 {
	return max(0, grant-writeCopies*m.written) / (1 + replyCopies)
}

// replyRoomFor returns the room for replies that the other passing transactions leave to t, which may be nil.
func (c *Txns) replyRoomFor(t *Txn) int64 {
	room := c.Effects.ReplyRoom
	for _, other := range c.Work.grants {
		if other != t && c.request(other).hasPassed {
			room -= other.memory.estimateReply(other.memory.granted)
		}
	}
	return room
}

// PassBlockingRounds gives large memory to the waiting rounds behind which a transaction delays other clients. Call it
// at each tick.
func (c *Txns) PassBlockingRounds() {
	if large := &c.Work.Memory; large.Waiting() == 0 || !large.isMostlyUnsent() {
		return // the waiters do not wait for clients
	}
	room := c.replyRoomFor(nil)
	var blocking []*Op
	c.Work.Ops.Each(func(o *Op) {
		switch {
		case o.Phase == PhaseMemory && c.blocksOtherKeys(o):
			blocking = append(blocking, o)
		case o.hasPassed:
			room -= o.Charged
		}
	})
	for _, o := range blocking {
		if bytes, fits := c.Work.Memory.needsAhead(&o.Charged); fits && bytes <= room {
			o.hasPassed = true
			room -= bytes
			c.Stats.PassedRounds++
			c.Work.Memory.admitAhead(&o.Charged)
		}
	}
}

// blocksOtherKeys reports whether a transaction is queued behind o, and delays another client meanwhile.
func (c *Txns) blocksOtherKeys(o *Op) bool {
	for r := o.Pending.First; r != nil; r = r.Next {
		if r.Origin == FromLock && r.Txn.active() && c.delaysOtherClient(r.Txn, map[*Txn]bool{}) {
			return true
		}
	}
	return false
}

// delaysOtherClient reports whether another client waits for a key of t, or of a later transaction of t's client that
// waits for t. It skips the transactions in visited, to which it adds those that it examines.
func (c *Txns) delaysOtherClient(t *Txn, visited map[*Txn]bool) bool {
	visited[t] = true
	keys := t.Keys
	if t.inLongRun() {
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
