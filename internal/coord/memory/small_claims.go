package memory

// While the spool is full, slow clients hold the pool and its queue stands still. Short commands need the pool too: for
// the pages of a round, for the value that SETRANGE creates, or for the joint reply of a transaction. So small claims
// then share the headroom in the order of their arrival, however far long replies exceed the limit.

const (
	// SmallClaimShare is the fraction of the limit up to which a claim is small.
	SmallClaimShare = 64
	// maxStandstillNanos is for how long small claims may pass a queue that does not advance. step.InFreed does not say
	// which reply was sent, so unread small replies could replace the long ones unnoticed, and starve the queue.
	maxStandstillNanos = 60e9
)

func (p *Pool) isSmall(n int64) bool { return p.headroom() > 0 && n <= p.Limit/SmallClaimShare }

// fitsHeadroom reports whether n bytes are a small claim, and may join the bytes that are used of the headroom.
func (p *Pool) fitsHeadroom(used, n int64) bool {
	return p.isSmall(n) && used+n <= p.headroom() && !p.isStarving()
}

func (p *Pool) isStarving() bool {
	return p.queue.hasLong() && p.base.Time.LastMono-p.advancedAt > maxStandstillNanos
}

// admitsEarly reports whether a claim gets n bytes ahead of those that wait for unsent replies.
func (p *Pool) admitsEarly(n int64) bool {
	return p.IsMostlyUnsent() && p.fitsHeadroom(p.Used-p.longUnsent, n)
}

// IsSmallReply reports whether a transaction may build a reply of n bytes without a turn.
func (p *Pool) IsSmallReply(n int64) bool { return p.fitsHeadroom(p.Handed-p.longUnsent, n) }

// admitSmall grants the oldest small claim if the headroom allows. It reports whether the next one should be tried.
func (p *Pool) admitSmall() bool {
	w := p.queue.firstSmall()
	if w == nil {
		return false
	}
	n := w.needs()
	if !p.isSmall(n) { // further commands have joined its round
		p.queue.unlistSmall(w)
		return true
	}
	if !p.charge(w.reserved, n, p.admitsEarly) {
		return false
	}
	p.queue.removeEarly(w)
	p.base.RecordMemoryWait(p.budget, w.since)
	w.resume()
	return true
}

// hasLong reports whether a claim waits that is not small.
func (q *fairQueue) hasLong() bool { return len(q.waiters) > q.small.Len() }

// firstSmall returns the oldest waiter with a small claim, or nil.
func (q *fairQueue) firstSmall() *waiter {
	if e := q.small.Front(); e != nil {
		return e.Value.(*waiter)
	}
	return nil
}

func (q *fairQueue) listSmall(w *waiter) { w.small = q.small.PushBack(w) }

func (q *fairQueue) unlistSmall(w *waiter) {
	if w.small != nil {
		q.small.Remove(w.small)
		w.small = nil
	}
}
