package memory

import "github.com/distributedstorage/ds/internal/coord/step"

// Turn is a place in the queue of a Pool, for a transaction, which cannot hold a reservation.
//
// A turn that is served does not advance the queue. So it is never ahead of the first waiter, whom
// transactions with shorter replies could otherwise pass forever. For the same reason it counts from the highest place
// that was served, and not from the clock.
type Turn struct {
	state  turnState
	client step.ConnID
	bytes  int64
	place  int64
}

type turnState uint8

const (
	turnNone    turnState = iota
	turnTaken             // reservations precede it
	turnReached           // they have been granted
)

// IsTaken reports whether t is a result of TakeTurn.
func (t *Turn) IsTaken() bool { return t.state != turnNone }

// IsReached reports whether AdvanceTurn has found no reservation before t.
func (t *Turn) IsReached() bool { return t.state == turnReached }

// TakeTurn returns a turn for a client's reply of n bytes.
func (p *Pool) TakeTurn(client step.ConnID, n int64) Turn {
	q := &p.queue
	place := q.highest
	if !q.empty() {
		place = max(q.first().place, q.highest+n, q.placeFor(client, n))
	}
	return Turn{state: turnTaken, client: client, bytes: n, place: place}
}

// AdvanceTurn marks a turn as reached once the reservations before it have been granted.
func (p *Pool) AdvanceTurn(t *Turn) {
	if t.state == turnTaken && p.queue.hasReached(t.place) {
		t.state = turnReached
		p.queue.assertFairToClients(t.client, t.bytes)
	}
}
