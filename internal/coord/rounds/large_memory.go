package rounds

import "github.com/distributedstorage/ds/internal/coord/step"

// headroomShare is the fraction of the current limit that the longest claims leave free.
const headroomShare = 8

// LargeMemory limits the memory of large values that the router has requested: for replies, modifications
// and repairs. It also limits the pages and replies of collections (reply_memory.go, pages.Budget). It
// applies backpressure: an operation that finds no capacity waits in a fairQueue, and holds none meanwhile.
//
// A claim leaves as much free as it takes, up to the headroom. So a shorter claim usually finds room beside long ones.
//
// Waiting cannot deadlock. A value above the limit is admitted when it is the only one. An operation that
// holds memory waits only for servers, the journal and the spool, and never for another key.
type LargeMemory struct {
	Limit  int64 // in bytes
	Used   int64 // in bytes
	Handed int64 // the part of Used in replies that are being sent to clients

	base     *step.Base
	budget   step.Budget
	withheld int64 // the part of Limit that other budgets are using
	queue    fairQueue

	// See small_claims.go.
	longUnsent int64 // an upper bound on the part of Handed in replies that are not small
	advancedAt int64 // since when such claims have waited without a grant, as Now.Mono
}

// Share fits the limit to the bytes that are free of Config.TotalBytes.
func (r *LargeMemory) Share(free int64) { r.withheld = r.Limit - step.ShareOf(r.Limit, r.Used, free) }

// available returns the current limit.
func (r *LargeMemory) available() int64 { return r.Limit - r.withheld }

// headroom returns the bytes that the longest claims leave free. Medium values are all alike, and need none.
func (r *LargeMemory) headroom() int64 {
	if r.budget != step.LargeBudget {
		return 0
	}
	return r.available() / headroomShare
}

// fits reports whether n more bytes leave as many free, or else the headroom.
func (r *LargeMemory) fits(n int64) bool { return r.Used+n+min(n, r.headroom()) <= r.available() }

// admitsAnySize reports whether a new reservation would be the only one, and so need not fit.
func (r *LargeMemory) admitsAnySize() bool { return r.Used == r.Handed && !r.isMostlyUnsent() }

// isMostlyUnsent reports whether unsent replies have more than three quarters of the limit. Only then does the queue
// wait for them. From that point on the frontend disconnects clients that do not read, if it cannot spool their replies.
func (r *LargeMemory) isMostlyUnsent() bool { return r.Handed > r.Limit/4*3 }

// admitsInOrder reports whether a claim that no waiter precedes gets n bytes.
func (r *LargeMemory) admitsInOrder(n int64) bool { return r.fits(n) || r.admitsAnySize() }

// admitsNew reports whether a claim gets n bytes without queuing.
func (r *LargeMemory) admitsNew(n int64) bool {
	return r.hasRoom(n) || r.queue.empty() && r.admitsAnySize()
}

// hasRoom reports whether n more bytes fit, and would delay no waiter.
func (r *LargeMemory) hasRoom(n int64) bool {
	return r.queue.empty() && r.fits(n) || r.queue.firstSmall() == nil && r.admitsEarly(n)
}

// Claim raises the reservation *reserved to needs bytes, and reports whether it succeeded. It fails if
// memory is short or other reservations precede it.
func (r *LargeMemory) Claim(reserved *int64, needs int64) bool {
	return needs <= *reserved || r.charge(reserved, needs, r.admitsNew)
}

// charge replaces a reservation with one of n bytes if admits allows that, and reports whether it has.
func (r *LargeMemory) charge(reserved *int64, n int64, admits func(int64) bool) bool {
	before := *reserved
	r.setReservation(reserved, 0)
	if !admits(n) {
		r.setReservation(reserved, before)
		return false
	}
	r.setReservation(reserved, n)
	return true
}

// setReservation changes a reservation to n bytes, whether or not they fit.
func (r *LargeMemory) setReservation(reserved *int64, n int64) {
	r.Used += n - *reserved
	*reserved = n
	r.assertNotNegative()
}

func (r *LargeMemory) assertNotNegative() {
	if r.Used < r.Handed || r.Handed < 0 {
		panic("coord: more large-value memory released than reserved")
	}
}

// Return releases a whole reservation.
func (r *LargeMemory) Return(reserved *int64) {
	if *reserved != 0 {
		r.setReservation(reserved, 0)
	}
}

// Wait queues a client's reservation. resume is called once it is granted.
func (r *LargeMemory) Wait(client step.ConnID, reserved *int64, needs func() int64, resume func()) {
	r.enqueue(client, reserved, needs, resume)
	r.Admit()
}

// enqueue queues a client's reservation for a later Admit.
func (r *LargeMemory) enqueue(client step.ConnID, reserved *int64, needs func() int64, resume func()) {
	w := &memoryWaiter{client: client, reserved: reserved, needs: needs, resume: resume, since: r.base.Time.LastMono}
	n := needs()
	if !r.queue.hasLong() {
		r.advancedAt = w.since
	}
	r.queue.push(w, n)
	if r.isSmall(n) {
		r.queue.listSmall(w)
	}
}

// exempt resumes the waiter for this reservation, if there is one, without granting it memory.
func (r *LargeMemory) exempt(reserved *int64) {
	if w := r.queue.find(reserved); w != nil {
		r.queue.removeEarly(w)
		w.resume()
	}
}

// Waiting returns the number of queued reservations.
func (r *LargeMemory) Waiting() int { return len(r.queue.waiters) }

// Admit grants queued reservations in order, as far as memory allows.
func (r *LargeMemory) Admit() {
	for r.admitFirst() || r.admitSmall() {
	}
}

// admitFirst grants the first reservation if memory allows, and reports whether it has.
func (r *LargeMemory) admitFirst() bool {
	if r.queue.empty() {
		return false
	}
	w := r.queue.first()
	n := w.needs()
	if !r.charge(w.reserved, n, r.admitsInOrder) {
		return false
	}
	r.queue.pop()
	r.queue.assertFairToClients(w.client, n)
	if !r.isSmall(n) {
		r.advancedAt = r.base.Time.LastMono
	}
	r.base.RecordMemoryWait(r.budget, w.since)
	w.resume()
	return true
}

// Lend accounts for a value that is being sent to a client, even above the limit. Freed releases it.
func (r *LargeMemory) Lend(n int64) {
	r.Used += n
	r.Handed += n
	if !r.isSmall(n) {
		r.longUnsent += n
	}
}

// Freed releases n bytes of replies that were sent or dropped (step.InFreed).
func (r *LargeMemory) Freed(n int64) {
	r.Used -= n
	r.Handed -= n
	r.longUnsent = min(r.longUnsent, r.Handed)
	r.assertNotNegative()
}

// Inherit accounts for the replies of a previous core that are still being sent.
func (r *LargeMemory) Inherit(handed int64) {
	r.Used, r.Handed = handed, handed
	r.longUnsent = handed
}

// abandon drops all reservations and waiters. Replies that are being sent remain charged.
func (r *LargeMemory) abandon() {
	*r = LargeMemory{
		Limit: r.Limit, Used: r.Handed, Handed: r.Handed, longUnsent: r.longUnsent, base: r.base, budget: r.budget,
	}
}
