package readindex

import "slices"

// Gate holds back the output of one leadership. One queue serves all clients, which preserves the order of
// replies and invalidations across connections. The zero value is ready for use.
//
// Rounds are numbered from 1, and one is in flight at a time. The gate has no timeout: either a round
// completes, or the raft state machine ends the leadership.
type Gate[T any] struct {
	started, confirmed uint64 // the latest such rounds
	queue              []held[T]
}

type held[T any] struct {
	output T
	round  uint64
}

// NextRound returns the round that a command needs if it arrives now. The round in flight is not enough,
// because the followers may have responded to it already. Only StartRound changes the result.
func (g *Gate[T]) NextRound() uint64 { return g.started + 1 }

// StartRound reports whether the driver must start round wanted, which is the highest that a command needs.
// Call it after commands have arrived, and after Confirm.
func (g *Gate[T]) StartRound(wanted uint64) bool {
	if g.confirmed < g.started || wanted <= g.started {
		return false
	}
	g.started++
	return true
}

// Confirm records that a quorum has confirmed the round in flight.
func (g *Gate[T]) Confirm() { g.confirmed = g.started }

// Passes reports whether output that needs a round may be sent at once. Otherwise the driver calls Hold.
func (g *Gate[T]) Passes(round uint64) bool { return round <= g.confirmed && len(g.queue) == 0 }

// Hold queues output until its round is confirmed and all earlier output is released.
func (g *Gate[T]) Hold(output T, round uint64) { g.queue = append(g.queue, held[T]{output, round}) }

// Release removes the output that may be sent, and appends it to dst in order.
func (g *Gate[T]) Release(dst []T) []T {
	n := 0
	for ; n < len(g.queue) && g.queue[n].round <= g.confirmed; n++ {
		dst = append(dst, g.queue[n].output)
	}
	g.queue = slices.Delete(g.queue, 0, n)
	return dst
}
