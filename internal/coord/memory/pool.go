package memory

import "github.com/distributedstorage/ds/internal/coord/step"

// headroomShare is the fraction of the current limit that the longest claims leave free.
const headroomShare = 8

// Pool limits the memory of the values that the router has requested: for replies, modifications
// and repairs. It also limits the pages and replies of collections (pages.Budget). It
// applies backpressure: an operation that finds no capacity waits in a fairQueue, and holds none meanwhile.
//
// A claim leaves as much free as it takes, up to the headroom. So a shorter claim usually finds room beside long ones.
//
// Waiting cannot deadlock. A value above the limit is admitted when it is the only one. An operation that
// holds memory waits only for servers, the journal and the spool, and never for another key.
type Pool struct {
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

// NewPool returns a pool of limit bytes. strict enables the assertions that are too expensive for production.
func NewPool(base *step.Base, budget step.Budget, limit int64, strict bool) Pool {
	return Pool{Limit: limit, base: base, budget: budget, queue: fairQueue{strict: strict}}
}

// Share fits the limit to the bytes that are free of Config.TotalBytes.
func (p *Pool) Share(free int64) { p.withheld = p.Limit - step.ShareOf(p.Limit, p.Used, free) }

// Available returns the current limit.
func (p *Pool) Available() int64 { return p.Limit - p.withheld }

// headroom returns the bytes that the longest claims leave free. Medium values are all alike, and need none.
func (p *Pool) headroom() int64 {
	if p.budget != step.LargeBudget {
		return 0
	}
	return p.Available() / headroomShare
}

// fits reports whether n more bytes leave as many free, or else the headroom.
func (p *Pool) fits(n int64) bool { return p.Used+n+min(n, p.headroom()) <= p.Available() }

// admitsAnySize reports whether a new reservation would be the only one, and so need not fit.
func (p *Pool) admitsAnySize() bool { return p.Used == p.Handed && !p.IsMostlyUnsent() }

// IsMostlyUnsent reports whether unsent replies have more than three quarters of the limit. Only then does the queue
// wait for them. From that point on the frontend disconnects clients that do not read, if it cannot spool their replies.
func (p *Pool) IsMostlyUnsent() bool { return p.Handed > p.Limit/4*3 }

// admitsInOrder reports whether a claim that no waiter precedes gets n bytes.
func (p *Pool) admitsInOrder(n int64) bool { return p.fits(n) || p.admitsAnySize() }

// admitsNew reports whether a claim gets n bytes without queuing.
func (p *Pool) admitsNew(n int64) bool {
	return p.HasRoom(n) || p.queue.empty() && p.admitsAnySize()
}

// HasRoom reports whether n more bytes fit, and would delay no waiter.
func (p *Pool) HasRoom(n int64) bool {
	return p.queue.empty() && p.fits(n) || p.queue.firstSmall() == nil && p.admitsEarly(n)
}

// Claim raises the reservation *reserved to needs bytes, and reports whether it succeeded. It fails if
// memory is short or other reservations precede it.
func (p *Pool) Claim(reserved *int64, needs int64) bool {
	return needs <= *reserved || p.charge(reserved, needs, p.admitsNew)
}

// charge replaces a reservation with one of n bytes if admits allows that, and reports whether it has.
func (p *Pool) charge(reserved *int64, n int64, admits func(int64) bool) bool {
	before := *reserved
	p.SetReservation(reserved, 0)
	if !admits(n) {
		p.SetReservation(reserved, before)
		return false
	}
	p.SetReservation(reserved, n)
	return true
}

// SetReservation changes a reservation to n bytes, whether or not they fit.
func (p *Pool) SetReservation(reserved *int64, n int64) {
	p.Used += n - *reserved
	*reserved = n
	p.assertNotNegative()
}

func (p *Pool) assertNotNegative() {
	if p.Used < p.Handed || p.Handed < 0 {
		panic("coord: more large-value memory released than reserved")
	}
}

// Return releases a whole reservation.
func (p *Pool) Return(reserved *int64) {
	if *reserved != 0 {
		p.SetReservation(reserved, 0)
	}
}

// Wait queues a client's reservation. resume is called once it is granted.
func (p *Pool) Wait(client step.ConnID, reserved *int64, needs func() int64, resume func()) {
	p.Enqueue(client, reserved, needs, resume)
	p.Admit()
}

// Enqueue queues a client's reservation for a later Admit.
func (p *Pool) Enqueue(client step.ConnID, reserved *int64, needs func() int64, resume func()) {
	w := &waiter{client: client, reserved: reserved, needs: needs, resume: resume, since: p.base.Time.LastMono}
	n := needs()
	if !p.queue.hasLong() {
		p.advancedAt = w.since
	}
	p.queue.push(w, n)
	if p.isSmall(n) {
		p.queue.listSmall(w)
	}
}

// Exempt resumes the waiter for this reservation, if there is one, without granting it memory.
func (p *Pool) Exempt(reserved *int64) {
	if w := p.queue.find(reserved); w != nil {
		p.queue.removeEarly(w)
		w.resume()
	}
}

// Waiting returns the number of queued reservations.
func (p *Pool) Waiting() int { return len(p.queue.waiters) }

// Admit grants queued reservations in order, as far as memory allows.
func (p *Pool) Admit() {
	for p.admitFirst() || p.admitSmall() {
	}
}

// admitFirst grants the first reservation if memory allows, and reports whether it has.
func (p *Pool) admitFirst() bool {
	if p.queue.empty() {
		return false
	}
	w := p.queue.first()
	n := w.needs()
	if !p.charge(w.reserved, n, p.admitsInOrder) {
		return false
	}
	p.queue.pop()
	p.queue.assertFairToClients(w.client, n)
	if !p.isSmall(n) {
		p.advancedAt = p.base.Time.LastMono
	}
	p.base.RecordMemoryWait(p.budget, w.since)
	w.resume()
	return true
}

// Lend accounts for a value that is being sent to a client, even above the limit. Freed releases it.
func (p *Pool) Lend(n int64) {
	p.Used += n
	p.Handed += n
	if !p.isSmall(n) {
		p.longUnsent += n
	}
}

// Freed releases n bytes of replies that were sent or dropped (step.InFreed).
func (p *Pool) Freed(n int64) {
	p.Used -= n
	p.Handed -= n
	p.longUnsent = min(p.longUnsent, p.Handed)
	p.assertNotNegative()
}

// Inherit accounts for the replies of a previous core that are still being sent.
func (p *Pool) Inherit(handed int64) {
	p.Used, p.Handed = handed, handed
	p.longUnsent = handed
}

// Abandon drops all reservations and waiters. Replies that are being sent remain charged.
func (p *Pool) Abandon() {
	*p = Pool{
		Limit: p.Limit, Used: p.Handed, Handed: p.Handed, longUnsent: p.longUnsent, base: p.base, budget: p.budget,
		queue: fairQueue{strict: p.queue.strict},
	}
}
