package memory

import "github.com/distributedstorage/ds/internal/coord/step"

// This file checks invariant 15, if the pool is strict. It counts the bytes that are granted while a reservation
// waits, and does not use the places of a fairQueue.

const (
	// maxPassFactor is how many times the largest reservation involved a client may get while another one waits. If
	// reservations fit into their budget, that is at most as many budgets.
	maxPassFactor = 4
	// maxCountedWaiters is the length of a queue above which nothing is counted, because each grant visits all waiters.
	maxCountedWaiters = 256
)

// passCount is the bytes that were granted while a reservation has waited. Only assertions read it.
type passCount struct {
	byClient map[step.ConnID]int64 // from its queue, since it has been the first of its client there
	largest  int64                 // of those grants, of its own request, and of what its client has had in advance
}

// assertFairToClients is called when a client gets n bytes ahead of the waiters of q.
func (q *fairQueue) assertFairToClients(client step.ConnID, n int64) {
	if !q.strict || q.empty() || len(q.waiters) > maxCountedWaiters {
		return
	}
	firstArrival := map[step.ConnID]uint64{}
	for _, w := range q.waiters {
		if first, found := firstArrival[w.client]; !found || w.arrival < first {
			firstArrival[w.client] = w.arrival
		}
	}
	for _, w := range q.waiters {
		if w.client != client && w.arrival == firstArrival[w.client] {
			own := q.clients[w.client]
			w.passes.largest = max(w.passes.largest, own.lastServed+own.servedEarly)
			w.countPass(client, n)
		}
	}
}

func (w *waiter) countPass(client step.ConnID, n int64) {
	p := &w.passes
	if p.byClient == nil {
		p.byClient = map[step.ConnID]int64{}
	}
	p.byClient[client] += n
	p.largest = max(p.largest, n)
	if got := p.byClient[client]; got > maxPassFactor*p.largest {
		step.InvariantViolated(15, "connection %d gets %d bytes while connection %d waits for at most %d",
			client, got, w.client, p.largest)
	}
}
