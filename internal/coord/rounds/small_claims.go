package rounds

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

func (r *LargeMemory) isSmall(n int64) bool { return r.headroom() > 0 && n <= r.Limit/SmallClaimShare }

// fitsHeadroom reports whether n bytes are a small claim, and may join the bytes that are used of the headroom.
func (r *LargeMemory) fitsHeadroom(used, n int64) bool {
	return r.isSmall(n) && used+n <= r.headroom() && !r.isStarving()
}

func (r *LargeMemory) isStarving() bool {
	return r.queue.hasLong() && r.base.Time.LastMono-r.advancedAt > maxStandstillNanos
}

// admitsEarly reports whether a claim gets n bytes ahead of those that wait for unsent replies.
func (r *LargeMemory) admitsEarly(n int64) bool {
	return r.isMostlyUnsent() && r.fitsHeadroom(r.Used-r.longUnsent, n)
}

// isSmallReply reports whether a transaction may build a reply of n bytes without a turn.
func (r *LargeMemory) isSmallReply(n int64) bool { return r.fitsHeadroom(r.Handed-r.longUnsent, n) }

// admitSmall grants the oldest small claim if the headroom allows. It reports whether the next one should be tried.
func (r *LargeMemory) admitSmall() bool {
	w := r.queue.firstSmall()
	if w == nil {
		return false
	}
	n := w.needs()
	if !r.isSmall(n) { // further commands have joined its round
		r.queue.unlistSmall(w)
		return true
	}
	if !r.charge(w.reserved, n, r.admitsEarly) {
		return false
	}
	r.queue.removeEarly(w)
	r.base.RecordMemoryWait(r.budget, w.since)
	w.resume()
	return true
}

// hasLong reports whether a claim waits that is not small.
func (q *fairQueue) hasLong() bool { return len(q.waiters) > q.small.Len() }

// firstSmall returns the oldest waiter with a small claim, or nil.
func (q *fairQueue) firstSmall() *memoryWaiter {
	if e := q.small.Front(); e != nil {
		return e.Value.(*memoryWaiter)
	}
	return nil
}

func (q *fairQueue) listSmall(w *memoryWaiter) { w.small = q.small.PushBack(w) }

func (q *fairQueue) unlistSmall(w *memoryWaiter) {
	if w.small != nil {
		q.small.Remove(w.small)
		w.small = nil
	}
}
