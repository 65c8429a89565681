package memory

import (
	"cmp"
	"container/heap"
	"container/list"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// fairQueue orders the reservations that wait for a budget, so that each client gets the same number of bytes
// (fair queuing). One command then does not wait for another client's whole pipeline. A client's own
// reservations keep their order.
//
// A place is the number of bytes that each waiting client will have had when its reservation is served.
type fairQueue struct {
	waiters  waiterHeap
	small    list.List // the waiters with small claims, oldest first
	arrivals uint64
	strict   bool // see invariant.go

	clock   int64 // the bytes that each client would have had if all were served at once
	highest int64 // the highest place that was served

	clients        map[step.ConnID]clientShare // those that wait, and those in idle
	waitingClients int64
	idle           []idleClient // oldest first
}

// clientShare is what a fairQueue knows about a client.
type clientShare struct {
	last    int64 // the place of its latest reservation
	waiters int

	// Only assertions read these.
	lastServed  int64 // the bytes of its latest reservation that was served in order
	servedEarly int64 // the bytes of those that have left the queue out of order
}

// idleClient is a client whose last waiter has left. It is remembered until the clock reaches that waiter's place, or
// it would get more than its share by asking for one value at a time.
type idleClient struct {
	client step.ConnID
	place  int64
}

// waiter is a pending reservation.
type waiter struct {
	client   step.ConnID
	reserved *int64       // the waiter's current reservation, in bytes
	needs    func() int64 // returns the bytes that it needs now
	resume   func()
	since    int64 // as Now.Mono

	bytes   int64 // that it needed when it arrived
	place   int64
	arrival uint64        // orders equal places
	index   int           // in fairQueue.waiters
	small   *list.Element // in fairQueue.small, or nil

	passes passCount
}

func (q *fairQueue) empty() bool { return len(q.waiters) == 0 }

// first returns the waiter that is served next. The queue must not be empty.
func (q *fairQueue) first() *waiter { return q.waiters[0] }

// placeFor returns the place of a client's next reservation of this many bytes.
func (q *fairQueue) placeFor(client step.ConnID, bytes int64) int64 {
	return max(q.clock, q.clients[client].last) + bytes
}

// hasReached reports whether no waiter precedes a place.
func (q *fairQueue) hasReached(place int64) bool { return q.empty() || q.first().place > place }

// push adds a waiter that needs this many bytes.
func (q *fairQueue) push(w *waiter, bytes int64) {
	if q.clients == nil {
		q.clients = map[step.ConnID]clientShare{}
	}
	q.arrivals++
	w.arrival = q.arrivals
	w.bytes = bytes
	w.place = q.placeFor(w.client, bytes)
	w.passes = passCount{largest: bytes}
	heap.Push(&q.waiters, w)

	share := q.clients[w.client]
	if share.waiters == 0 {
		q.waitingClients++
	}
	share.waiters++
	share.last = w.place
	q.clients[w.client] = share
}

// pop removes the first waiter, and advances the clock by one client's share of its bytes. If the clock jumped to the
// waiter's place, a new short claim would queue behind all long ones that arrived with that waiter. The clock stays
// between the waiter's start and its place, so no client is ahead by more than one reservation.
func (q *fairQueue) pop() {
	w := q.first()
	start := w.place - w.bytes
	advanced := q.clock + max(1, w.bytes/q.waitingClients)
	q.clock = min(max(start, advanced), w.place)
	q.highest = max(q.highest, w.place)

	share := q.clients[w.client]
	share.lastServed = w.bytes
	if share.waiters == 1 {
		share.last = w.place // later ones may have left early
		share.servedEarly = 0
		q.idle = append(q.idle, idleClient{w.client, w.place})
	}
	q.remove(w, share)
}

// removeEarly removes any waiter, and does not advance the clock.
func (q *fairQueue) removeEarly(w *waiter) {
	share := q.clients[w.client]
	share.servedEarly += w.bytes
	q.remove(w, share)
	if q.clients[w.client].waiters == 0 {
		delete(q.clients, w.client) // the clock may stand still for long
	}
}

// remove removes a waiter, and stores its client's share.
func (q *fairQueue) remove(w *waiter, share clientShare) {
	heap.Remove(&q.waiters, w.index)
	q.unlistSmall(w)
	share.waiters--
	q.clients[w.client] = share
	if share.waiters == 0 {
		q.waitingClients--
	}
	if q.empty() {
		q.clock = q.highest
	}
	q.forgetIdle()
}

// forgetIdle forgets the idle clients that the clock has reached.
func (q *fairQueue) forgetIdle() {
	for len(q.idle) > 0 && q.idle[0].place <= q.clock {
		oldest := q.idle[0]
		q.idle = q.idle[1:]
		if share := q.clients[oldest.client]; share.waiters == 0 && share.last == oldest.place {
			delete(q.clients, oldest.client)
		}
	}
}

// find returns the waiter for a reservation, or nil.
func (q *fairQueue) find(reserved *int64) *waiter {
	for _, w := range q.waiters {
		if w.reserved == reserved {
			return w
		}
	}
	return nil
}

// waiterHeap implements heap.Interface. The lowest place is first.
type waiterHeap []*waiter

func (h waiterHeap) Len() int { return len(h) }

func (h waiterHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].place, h[j].place), cmp.Compare(h[i].arrival, h[j].arrival)) < 0
}

func (h waiterHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *waiterHeap) Push(x any) {
	w := x.(*waiter)
	w.index = len(*h)
	*h = append(*h, w)
}

func (h *waiterHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}
