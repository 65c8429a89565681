package rounds

import (
	"cmp"
	"container/heap"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// fairQueue orders the reservations that wait for a budget, so that each client gets the same number of bytes
// (self-clocked fair queuing). One command then does not wait for another client's whole pipeline. A client's own
// reservations keep their order.
//
// A place is the number of bytes that each waiting client will have had when its reservation is served.
type fairQueue struct {
	waiters  waiterHeap
	served   int64                 // the place of the latest waiter that was served
	last     map[step.ConnID]int64 // the last place of each client that has a waiter
	arrivals uint64
}

// memoryWaiter is a pending reservation.
type memoryWaiter struct {
	client   step.ConnID
	reserved *int64       // the waiter's current reservation, in bytes
	needs    func() int64 // returns the bytes that it needs now
	resume   func()
	since    int64 // as Now.Mono

	place   int64
	arrival uint64 // orders equal places

	passes passCount
}

func (q *fairQueue) empty() bool { return len(q.waiters) == 0 }

// first returns the waiter that is served next. The queue must not be empty.
func (q *fairQueue) first() *memoryWaiter { return q.waiters[0] }

// placeFor returns the place of a client's next reservation of this many bytes.
func (q *fairQueue) placeFor(client step.ConnID, bytes int64) int64 {
	return max(q.served, q.last[client]) + bytes
}

// hasReached reports whether no waiter precedes a place.
func (q *fairQueue) hasReached(place int64) bool { return q.empty() || q.first().place > place }

// push adds a waiter that needs this many bytes.
func (q *fairQueue) push(w *memoryWaiter, bytes int64) {
	if q.last == nil {
		q.last = map[step.ConnID]int64{}
	}
	q.arrivals++
	w.place, w.arrival = q.placeFor(w.client, bytes), q.arrivals
	w.passes = passCount{largest: bytes}
	q.last[w.client] = w.place
	heap.Push(&q.waiters, w)
}

// pop removes and returns the first waiter.
func (q *fairQueue) pop() *memoryWaiter {
	q.served = q.first().place
	return q.removeAt(0)
}

// indexOf returns the index of the waiter for a reservation, or -1.
func (q *fairQueue) indexOf(reserved *int64) int {
	return slices.IndexFunc(q.waiters, func(w *memoryWaiter) bool { return w.reserved == reserved })
}

func (q *fairQueue) removeAt(i int) *memoryWaiter {
	w := heap.Remove(&q.waiters, i).(*memoryWaiter)
	if q.last[w.client] == w.place {
		delete(q.last, w.client)
	}
	return w
}

// waiterHeap implements heap.Interface. The lowest place is first.
type waiterHeap []*memoryWaiter

func (h waiterHeap) Len() int { return len(h) }

func (h waiterHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].place, h[j].place), cmp.Compare(h[i].arrival, h[j].arrival)) < 0
}

func (h waiterHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }

func (h *waiterHeap) Push(w any) { *h = append(*h, w.(*memoryWaiter)) }

func (h *waiterHeap) Pop() any {
	last := len(*h) - 1
	w := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return w
}
