package oracle

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strconv"
	"strings"

	"github.com/zeebo/xxh3"

	"github.com/distributedstorage/ds/internal/command"
)

// verdict is the result of linearize.
type verdict uint8

const (
	notLinearizable verdict = iota
	linearizable
	tooHard
)

// linearize searches for a linearization of the calls, which must be sorted by their start: each takes
// effect between its start and its end. A call with an unknown outcome takes effect at any time after its
// start, or never.
//
// This is the search of Wing and Gong with the memoization of Lowe (memo.go), and some pruning. A
// consistent read is taken at once, if that rules out no later call. A unique value (see isUnique) is not
// replaced before every reply that shows it is taken, as in Gibbons and Korach. The search backtracks when
// such a reply is left and no remaining call can produce its value (producers.go). Values that no reply
// shows are treated as equal (unread.go). The order of attempts affects how soon a linearization is found,
// not whether one exists. So the search tries several orders, and at first allows only a few of the writes
// that may never have happened (order.go).
func linearize(calls []*Call, maxValue int) verdict {
	if slices.ContainsFunc(calls, (*Call).isUnobservedUnknown) && linearizeWith(limitedOrders, calls, maxValue) == linearizable {
		return linearizable
	}
	return linearizeWith(orders, calls, maxValue)
}

func linearizeWith(orders []order, calls []*Call, maxValue int) verdict {
	s := search{calls: calls, maxValue: maxValue}
	s.done, s.unknown = make([]uint64, len(calls)/64+1), make([]uint64, len(calls)/64+1)
	p := position{left: int32(len(calls))}
	for i, c := range calls {
		if c.Unknown {
			s.unknown[i/64] |= 1 << (i % 64)
			s.hasUnknown = true
			p.left--
		}
		s.lanes[c.lane] = append(s.lanes[c.lane], int32(i))
		s.used = max(s.used, c.lane+1)
		s.byEnd = append(s.byEnd, int32(i))
	}
	slices.SortStableFunc(s.byEnd, func(a, b int32) int { return cmp.Compare(calls[a].Ended, calls[b].Ended) })
	if s.countReplies(); !s.countProducers() {
		return notLinearizable
	}
	for _, by := range orders {
		s.rank, s.memo = by.rank(calls), memo{first: map[xxh3.Uint128]int32{}, maxWork: by.states * stateWork}
		s.unread, s.spendsUnknown = by.unread, by.spendsUnknown
		switch {
		case s.searchFrom(p):
			return linearizable
		case !s.memo.full() && by.unread == 0:
			return notLinearizable
		}
	}
	return tooHard
}

type search struct {
	calls      []*Call
	maxValue   int
	lanes      [lanes][]int32 // the calls of each lane, in order
	used       int            // number of lanes up to the last non-empty one
	byEnd      []int32        // calls sorted by their end
	done       []uint64       // bit set of the calls that have taken effect
	unknown    []uint64       // bit set of the calls with an unknown outcome
	hasUnknown bool           // unknown is not empty
	rank       []int32        // calls with a lower rank are tried first
	memo       memo
	buf        []byte
	set        []uint64
	next       []int32 // stack of the candidate calls at each position of the current path

	hasIncrements   bool             // the history has increments
	repeatable      map[string]bool  // values that may be written more than once
	waiting         map[string]int32 // by value: the replies that show it and are not yet taken
	grown           []string         // those of the values that result from appending
	appends         int              // replies that return a value's length and are not yet taken
	expiryReplies   int              // replies that return an expiry and are not yet taken
	produces        [][]string       // by call: the observed values that it may produce
	producers       map[string]int32 // by observed value: its producers that have not taken effect
	unread          int              // see order.unread
	spendsUnknown   bool             // see order.spendsUnknown
	unobservedTaken int              // number of unobserved writes with an unknown outcome that have taken effect
}

// position is a state of the search.
type position struct {
	state cell
	left  int32        // calls that must still take effect
	heads [lanes]int32 // by lane: all calls before this index are done
	end   int32        // all calls before this index of byEnd are done
}

// countReplies counts the replies that show each value.
func (s *search) countReplies() {
	s.waiting, s.repeatable = map[string]int32{}, map[string]bool{}
	texts := map[string]bool{}
	for _, c := range s.calls {
		s.hasIncrements = s.hasIncrements || c.In.Cmd == command.IncrBy
		if c.Repeats {
			s.repeatable[c.text] = true
		}
		s.adjustPending(c, +1)
		texts[c.text] = true
	}
	for value := range s.waiting {
		if !texts[value] && len(s.repeatable) == 0 {
			s.grown = append(s.grown, value)
		}
	}
}

// isUnobservedUnknown reports whether the call has an unknown outcome, and no reply shows the value that it
// writes.
func (c *Call) isUnobservedUnknown() bool { return c.Unknown && c.unread }

// showsValue reports whether the reply contains a value.
func (c *Call) showsValue() bool { return !c.Unknown && c.Code == command.Bulk }

// isUnique reports whether the value cannot be produced twice. Clients write unique values, except for
// counters and calls with Repeats set.
func (s *search) isUnique(value string) bool {
	if !s.hasIncrements || s.repeatable[value] {
		return !s.repeatable[value]
	}
	if value == "" || value[0] != '-' && (value[0] < '0' || value[0] > '9') {
		return true
	}
	_, err := strconv.ParseInt(value, 10, 64)
	return err != nil
}

func (s *search) isDone(i int32) bool { return s.done[i/64]>>(i%64)&1 == 1 }

// commitCall makes a call take effect. undoCall reverts that.
func (s *search) commitCall(i int32) {
	s.done[i/64] |= 1 << (i % 64)
	if s.calls[i].isUnobservedUnknown() {
		s.unobservedTaken++
	}
	s.adjustPending(s.calls[i], -1)
	s.adjustProducers(i, -1)
}

func (s *search) undoCall(i int32) {
	s.done[i/64] &^= 1 << (i % 64)
	if s.calls[i].isUnobservedUnknown() {
		s.unobservedTaken--
	}
	s.adjustPending(s.calls[i], +1)
	s.adjustProducers(i, +1)
}

// adjustPending adds a reply to the counts of those not yet taken (+1), or removes it (-1).
func (s *search) adjustPending(c *Call, by int) {
	if c.In.Cmd == Head && !c.Unknown && !c.fromListing && c.N != 0 {
		s.expiryReplies += by
	}
	switch {
	case c.showsValue():
		s.waiting[c.Value] += int32(by)
	case c.In.Cmd == command.Append && !c.Unknown:
		s.appends += by
	}
}

// searchFrom continues the search from a position, and reports whether it found a linearization.
func (s *search) searchFrom(p position) bool {
	var taken []int32 // reads taken at this position
	if s.takeSafeReads(&p, &taken) || s.visit(&p.state) && s.branch(&p) {
		return true
	}
	for _, i := range taken {
		s.undoCall(i)
	}
	return false
}

// takeSafeReads takes every consistent read that rules out no linearization, and reports whether no calls
// are left.
func (s *search) takeSafeReads(p *position, taken *[]int32) bool {
	for again := true; again && p.left > 0; {
		again = false
		s.advance(p)
		s.forEachCandidate(p, func(i int32) bool {
			c := s.calls[i]
			if fits := c.isListing() && p.state.matchesListing(c) || c.isRead() && s.isSafeRead(&p.state, c); !fits {
				return false
			}
			if c.Code == command.Bulk {
				p.state = p.state.observedLive(c)
			}
			s.commitCall(i)
			*taken = append(*taken, i)
			p.left--
			again = true
			return false
		})
	}
	return p.left == 0
}

// isSafeRead reports whether a read is consistent with the state and rules out no linearization. A read
// that finds an expiring value live narrows its expiry. But if the value is unique, every reply that shows
// it must be taken before it expires anyway, unless another reply returns an earlier expiry that a command
// then extended. A read that returns the expiry is safe only if the expiry is already known.
func (s *search) isSafeRead(state *cell, c *Call) bool {
	if c.In.Cmd == Head && c.Code != command.Nil {
		fits, _ := state.head(c)
		return fits && state.low == state.high
	}
	if c.Code != command.Bulk {
		return c.Code == command.Nil && !state.live
	}
	return state.mayBeLive(c) && c.Value == state.value && (state.low == 0 || state.low > c.Low || s.expiryReplies == 0 && s.isUnique(c.Value))
}

// advance moves the position's indexes past the calls that are done.
func (s *search) advance(p *position) {
	for int(p.end) < len(s.byEnd) && s.isDone(s.byEnd[p.end]) {
		p.end++
	}
	for l, lane := range s.lanes[:s.used] {
		for int(p.heads[l]) < len(lane) && s.isDone(lane[p.heads[l]]) {
			p.heads[l]++
		}
	}
}

// forEachCandidate calls f for each call that may take effect next, until f returns true. In each lane
// these are the calls up to its next write.
func (s *search) forEachCandidate(p *position, f func(i int32) bool) bool {
	end := int64(1<<63 - 1)
	if int(p.end) < len(s.byEnd) {
		end = s.calls[s.byEnd[p.end]].Ended
	}
	for l := range s.used {
		for _, i := range s.lanes[l][p.heads[l]:] {
			c := s.calls[i]
			if c.Began > end {
				break
			}
			if s.isDone(i) {
				continue
			}
			if f(i) {
				return true
			}
			if l != noLane && !c.isRead() {
				break
			}
		}
	}
	return false
}

// branch tries each call that may take effect next.
func (s *search) branch(p *position) bool {
	from := len(s.next)
	s.forEachCandidate(p, func(i int32) bool {
		// any other read was taken already, if it is consistent
		if c := s.calls[i]; !c.isListing() && (!c.isRead() || p.state.low != 0) {
			s.next = append(s.next, i)
		}
		return false
	})
	to := len(s.next)
	slices.SortFunc(s.next[from:], func(a, b int32) int { return cmp.Compare(s.rank[a], s.rank[b]) })
	found := false
	for n := from; n < to && !found; n++ {
		found = s.tryCall(p, s.next[n])
	}
	s.next = s.next[:from]
	return found
}

// tryCall continues the search with call i taking effect now.
func (s *search) tryCall(p *position, i int32) bool {
	c := s.calls[i]
	if s.unread > 0 && s.unobservedTaken == s.unread && c.isUnobservedUnknown() {
		return false
	}
	ok, next := p.state.apply(c, s.maxValue)
	if !ok || s.losesObservedValue(&p.state, &next, c) || s.missesObservedValue(&next, i) {
		return false
	}
	s.commitCall(i)
	s.maskUnobserved(&next, c)
	q := *p
	q.state = next
	if !c.Unknown {
		q.left--
	}
	if s.searchFrom(q) {
		return true
	}
	s.undoCall(i)
	return false
}

// losesObservedValue reports whether a call would replace a unique value that a pending reply still has to
// show, as it is or with more appended.
func (s *search) losesObservedValue(state, next *cell, c *Call) bool {
	if !state.live || next.live && next.value == state.value {
		return false
	}
	waiting := s.waiting[state.value]
	if c.showsValue() && c.Value == state.value {
		waiting--
	}
	return (waiting > 0 || s.losesPrefix(state, next)) && s.isUnique(state.value)
}

// losesPrefix reports whether a pending reply has to show an extension of the state's value, which is not
// an extension of the next state's.
func (s *search) losesPrefix(state, next *cell) bool {
	if state.value == "" {
		return false
	}
	for _, value := range s.grown {
		if s.waiting[value] > 0 && len(value) > len(state.value) && strings.HasPrefix(value, state.value) &&
			!(next.live && len(next.value) > len(state.value) && strings.HasPrefix(value, next.value)) {
			return true
		}
	}
	return false
}

// visit records the current position, and reports whether it is new and the budget allows exploring it.
func (s *search) visit(state *cell) bool {
	if s.memo.full() {
		return false
	}
	b, set := s.buf[:0], s.set[:0]
	for i, w := range s.done {
		if s.spendsUnknown {
			b = binary.LittleEndian.AppendUint64(b, w)
			continue
		}
		b = binary.LittleEndian.AppendUint64(b, w&^s.unknown[i])
		if s.hasUnknown {
			set = append(set, w&s.unknown[i])
		}
	}
	b = binary.LittleEndian.AppendUint64(b, uint64(state.low))
	b = binary.LittleEndian.AppendUint64(b, uint64(state.high))
	if state.live {
		b = append(b, 1)
	}
	if state.isPlaceholder() {
		b = binary.LittleEndian.AppendUint64(append(b, placeholderByte...), uint64(len(state.value)))
	} else {
		b = append(b, state.value...)
	}
	s.buf, s.set = b, set
	return s.memo.enter(xxh3.Hash128(b), set)
}
