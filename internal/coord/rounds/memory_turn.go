package rounds

import "github.com/distributedstorage/ds/internal/coord/step"

// memoryTurn is a place in the queue of LargeMemory, for a transaction, which cannot hold a reservation.
//
// A turn that is served does not advance the queue. So it is never ahead of the first waiter, whom
// transactions with shorter replies could otherwise pass forever. For the same reason it counts from the highest place
// that was served, and not from the clock.
type memoryTurn struct {
	state  memoryTurnState
	client step.ConnID
	bytes  int64
	place  int64
}

type memoryTurnState uint8

const (
	turnNone    memoryTurnState = iota
	turnTaken                   // reservations precede it
	turnReached                 // they have been granted
)

// takeTurn returns a turn for a client's reply of n bytes.
func (r *LargeMemory) takeTurn(client step.ConnID, n int64) memoryTurn {
	q := &r.queue
	place := q.highest
	if !q.empty() {
		place = max(q.first().place, q.highest+n, q.placeFor(client, n))
	}
	return memoryTurn{state: turnTaken, client: client, bytes: n, place: place}
}

// advanceTurn marks a turn as reached once the reservations before it have been granted.
func (r *LargeMemory) advanceTurn(t *memoryTurn) {
	if t.state == turnTaken && r.queue.hasReached(t.place) {
		t.state = turnReached
		r.queue.assertFairToClients(t.client, t.bytes)
	}
}
