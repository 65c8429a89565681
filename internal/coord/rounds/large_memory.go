package rounds

import "github.com/distributedstorage/ds/internal/coord/step"

// LargeMemory limits the memory of large values that the router has requested: for replies, modifications
// and repairs. It also limits the pages and replies of collections (reply_memory.go, pages.Budget). It
// applies backpressure: an operation that finds no capacity waits in a fairQueue, and holds none meanwhile.
//
// A reservation or a reply is modest (step.IsModest) or heavy, and each class has its own queue. Heavy ones leave
// the reserve free, so modest ones do not wait for a slow client's megabytes. Nor can their use of the reserve
// delay a heavy one. While both classes wait, they get equal bytes of the rest.
//
// Waiting cannot deadlock. A value above the limit is admitted when it is the only one. An operation that
// holds memory waits only for servers, the journal and its client, which all have deadlines, and never for
// another key.
type LargeMemory struct {
	Limit  int64 // in bytes
	Used   int64 // in bytes
	Handed int64 // the part of Used in replies that are being sent to clients

	base     *step.Base
	budget   step.Budget
	withheld int64 // the part of Limit that other budgets are using

	modestReserved int64 // the modest part of Used - Handed
	modestHanded   int64 // the modest part of Handed

	heavy, modest fairQueue
	// modestCredit is the bytes beyond the reserve that modest waiters get before the next heavy one.
	modestCredit int64

	largestGrant int64 // only assertions read it
}

// Share fits the limit to the bytes that are free of Config.TotalBytes.
func (r *LargeMemory) Share(free int64) { r.withheld = r.Limit - step.ShareOf(r.Limit, r.Used, free) }

// available returns the current limit.
func (r *LargeMemory) available() int64 { return r.Limit - r.withheld }

// hasReserve is false for medium values, which are all alike, and which no client holds.
func (r *LargeMemory) hasReserve() bool { return r.budget == step.LargeBudget }

// Reserve returns the part of the current limit that only modest reservations may use.
func (r *LargeMemory) Reserve() int64 {
	if !r.hasReserve() {
		return 0
	}
	return r.available() - step.WithoutReserve(r.available())
}

func (r *LargeMemory) isModest(n int64) bool { return r.hasReserve() && step.IsModest(r.Limit, n) }

func (r *LargeMemory) modestUsed() int64 { return r.modestReserved + r.modestHanded }

// queueFor returns the queue in which a reservation of n bytes waits.
func (r *LargeMemory) queueFor(n int64) *fairQueue {
	if r.isModest(n) {
		return &r.modest
	}
	return &r.heavy
}

// fitsReserve reports whether the reserve has room for a new reservation of n bytes.
func (r *LargeMemory) fitsReserve(n int64) bool {
	return r.isModest(n) && r.modestUsed()+n <= r.Reserve()
}

// fitsLimit reports whether the current limit has room for a new reservation of n bytes.
func (r *LargeMemory) fitsLimit(n int64) bool {
	others := r.Used
	if !r.isModest(n) {
		others += max(0, r.Reserve()-r.modestUsed())
	}
	return others+n <= r.available()
}

// admitsAnySize reports whether a new reservation would be the only one outside the reserve. It then always fits,
// unless unsent replies have more than three quarters of the limit. From that point on the frontend disconnects
// clients that do not read, so none of them can block the queue.
func (r *LargeMemory) admitsAnySize() bool {
	reserved := r.Used - r.Handed
	return reserved == r.modestReserved && reserved <= r.Reserve() && !r.isMostlyUnsent()
}

func (r *LargeMemory) isMostlyUnsent() bool { return r.Handed > r.Limit/4*3 }

// isTurnOf reports whether the class of a reservation of n bytes is next to get memory outside the reserve.
func (r *LargeMemory) isTurnOf(n int64) bool {
	if r.isModest(n) {
		return r.heavy.empty() || r.modestCredit > 0
	}
	return r.modest.empty() || r.modestCredit <= 0
}

// hasRoom reports whether n more bytes fit, and would delay no waiter. It ignores modestCredit, which only
// reservations use up.
func (r *LargeMemory) hasRoom(n int64) bool {
	return r.modest.empty() && (r.fitsReserve(n) || r.heavy.empty() && r.fitsLimit(n))
}

// Claim raises the reservation *reserved to needs bytes, and reports whether it succeeded. It fails if
// memory is short or other reservations precede it.
func (r *LargeMemory) Claim(reserved *int64, needs int64) bool {
	return needs <= *reserved || r.queueFor(needs).empty() && r.charge(reserved, needs)
}

// charge sets a reservation, which is the first of its class, to n bytes. It reports whether they fit.
func (r *LargeMemory) charge(reserved *int64, n int64) bool {
	before := *reserved
	r.setReservation(reserved, 0)
	switch {
	case r.fitsReserve(n):
	case !r.isTurnOf(n), !r.fitsLimit(n) && !r.admitsAnySize():
		r.setReservation(reserved, before)
		return false
	case r.isModest(n):
		r.modestCredit = max(0, r.modestCredit-n)
	default:
		r.modestCredit = n
	}
	r.setReservation(reserved, n)
	r.assertFairToClasses(n)
	return true
}

// setReservation changes a reservation to n bytes, whether or not they fit.
func (r *LargeMemory) setReservation(reserved *int64, n int64) {
	if r.isModest(*reserved) {
		r.modestReserved -= *reserved
	}
	if r.isModest(n) {
		r.modestReserved += n
	}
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
	r.queueFor(n).push(w, n)
}

// findWaiter returns the queue in which a reservation waits, or nil, and its index there.
func (r *LargeMemory) findWaiter(reserved *int64) (*fairQueue, int) {
	for _, q := range []*fairQueue{&r.modest, &r.heavy} {
		if i := q.indexOf(reserved); i >= 0 {
			return q, i
		}
	}
	return nil, 0
}

// exempt resumes the waiter for this reservation, if there is one, without granting it memory.
func (r *LargeMemory) exempt(reserved *int64) {
	if q, i := r.findWaiter(reserved); q != nil {
		q.removeAt(i).resume()
	}
}

// Waiting returns the number of queued reservations.
func (r *LargeMemory) Waiting() int { return len(r.heavy.waiters) + len(r.modest.waiters) }

// WaitingModest returns the number of queued reservations that are modest.
func (r *LargeMemory) WaitingModest() int { return len(r.modest.waiters) }

// Admit grants queued reservations in order, as far as memory allows.
func (r *LargeMemory) Admit() {
	for r.admitFirst(&r.modest) || r.admitFirst(&r.heavy) {
	}
}

// admitFirst grants the first reservation of a queue, and reports whether that has left the queue.
func (r *LargeMemory) admitFirst(q *fairQueue) bool {
	if q.empty() {
		return false
	}
	w := q.first()
	n := w.needs()
	if own := r.queueFor(n); own != q { // further commands have joined its round
		own.push(q.pop(), n)
		return true
	}
	if !r.charge(w.reserved, n) {
		return false
	}
	q.pop()
	q.assertFairToClients(w.client, n)
	r.base.RecordMemoryWait(r.budget, w.since)
	w.resume()
	return true
}

// Lend accounts for a value that is being sent to a client, even above the limit. Freed releases it.
func (r *LargeMemory) Lend(n int64) {
	r.Used += n
	r.Handed += n
	if r.isModest(n) {
		r.modestHanded += n
	}
}

// Freed releases n bytes of replies that were sent or dropped, of which modest were in modest pieces
// (step.InFreed). A heavy reply may be freed in such pieces, so modestHanded may be too low until it reaches 0.
func (r *LargeMemory) Freed(n, modest int64) {
	r.Used -= n
	r.Handed -= n
	r.modestHanded = max(0, min(r.modestHanded-modest, r.Handed))
	r.assertNotNegative()
}

// Inherit accounts for the replies of a previous core that are still being sent.
func (r *LargeMemory) Inherit(handed int64) { r.Used, r.Handed = handed, handed }

// abandon drops all reservations and waiters. Replies that are being sent remain charged.
func (r *LargeMemory) abandon() {
	*r = LargeMemory{
		Limit: r.Limit, Used: r.Handed, Handed: r.Handed, modestHanded: r.modestHanded, base: r.base, budget: r.budget,
	}
}
