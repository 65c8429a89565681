package oracle

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// order is a search strategy: the order in which candidate calls are tried, and a budget of states.
type order struct {
	compare func(a, b *Call) int // nil: shuffled
	shuffle uint64
	shift   int64 // each call is moved by at most this many positions
	states  int
	unread  int // how many unobserved writes with an unknown outcome may take effect; 0: all
	// spendsUnknown lets a call with an unknown outcome take its turn even if it changes nothing. Otherwise the memo
	// saves it for later, where it is tried first at every position.
	spendsUnknown bool
}

// State budgets. A history that exceeds them in every order is too hard, which counts as a failure.
const (
	firstStates = 250_000 // most violations are found in fewer
	otherStates = 50_000  // if a linearization exists, many short searches find it sooner than a few long ones
)

// orders are tried in turn. The first is the order of the replies, which is usually the order in which the
// calls took effect. Where it makes an early wrong choice, another order usually does not.
var orders = append(append([]order{
	{states: firstStates, compare: byEnd},
	{states: otherStates, compare: byArrival, spendsUnknown: true},
	{states: otherStates, compare: func(a, b *Call) int { return cmp.Compare(a.Began, b.Began) }},
	{states: otherStates, compare: func(a, b *Call) int { return cmp.Compare(b.Began, a.Began) }},
	{states: otherStates, compare: func(a, b *Call) int { return cmp.Compare(b.Ended, a.Ended) }},
}, shifts(16, 0)...), shuffles(32)...)

// limitedOrders are tried before orders if there are unobserved writes with an unknown outcome. Most
// linearizations need few of those, so the combinations of many need not be tried first. A failure of these
// orders proves nothing.
var limitedOrders = append([]order{
	{states: otherStates, compare: byEnd, unread: 1},
	{states: otherStates, compare: byEnd, unread: 4},
}, shifts(16, 2)...)

func byEnd(a, b *Call) int { return cmp.Compare(a.Ended, b.Ended) } // calls with an unknown outcome come last

// byArrival is the order of a backlog that runs completely, including the calls of a client that has disconnected.
// Flushes overtake it.
func byArrival(a, b *Call) int {
	position := func(c *Call) int64 {
		if c.In.Op == step.OpFlush {
			return 0
		}
		return c.Began
	}
	return cmp.Compare(position(a), position(b))
}

// shifts returns variants of the first order, in which calls with nearly simultaneous replies change
// places.
func shifts(n, unread int) []order {
	list := make([]order, n)
	for i := range list {
		list[i] = order{states: otherStates, compare: byEnd, shuffle: uint64(i) + 1, shift: 2 << (i % 4), unread: unread}
	}
	return list
}

func shuffles(n int) []order {
	list := make([]order, n)
	for i := range list {
		list[i] = order{states: otherStates, shuffle: uint64(i) + 1}
	}
	return list
}

// rank returns each call's position in the order.
func (o *order) rank(calls []*Call) []int32 {
	list := make([]int32, len(calls))
	for i := range list {
		list[i] = int32(i)
	}
	rng := rand.New(rand.NewPCG(o.shuffle, 0))
	if o.compare != nil {
		slices.SortStableFunc(list, func(a, b int32) int { return o.compare(calls[a], calls[b]) })
	} else {
		rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	if o.shift > 0 {
		at := make([]int64, len(calls))
		for n, i := range list {
			at[i] = int64(n) + rng.Int64N(o.shift+1)
		}
		slices.SortStableFunc(list, func(a, b int32) int { return cmp.Compare(at[a], at[b]) })
	}
	rank := make([]int32, len(calls))
	for at, i := range list {
		rank[i] = int32(at)
	}
	return rank
}
