package oracle

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// CollectionClients is the number of clients of a collection history.
const CollectionClients = 5

// MaxCollectionCalls is the maximum length of a collection history.
const MaxCollectionCalls = 4 * 64

// CollectionCall is a command, a transaction or a script on the keys of a collection history.
type CollectionCall struct {
	Client     int
	Statements []Statement
	Watched    bool            // it is a transaction after the client's WATCH
	AddsWatch  bool            // it is a WATCH that keeps the client's earlier ones
	Gated      bool            // it is a flush that waits for the requests in progress
	After      *CollectionCall // the call before it in a pipeline, or nil

	Began, Ended int64 // logical time; Ended is math.MaxInt64 without an answer
	Low, High    int64 // bounds of the expiry time at which it ran
	// Latest is the highest expiry time of any core so far. Keys and fields that expired by then may be gone.
	Latest         int64
	ClockWasLatest bool // no core had passed Low at its start

	Unknown  bool     // the outcome is unknown
	Crashed  bool     // it is unknown because the router died, and it had not refused the call
	Starved  bool     // it is a blocking command that got nothing
	NoEffect bool     // the call certainly had no effect
	Aborted  bool     // the transaction did not run because of WATCH
	Answers  []string // by statement: see Statement.Answer

	// Unannounced has the keys that the call must not have changed, because no notification came with its
	// reply. Client caches depend on those.
	Unannounced KeySet
}

// Writes reports whether the call can change a key.
func (c *CollectionCall) Writes() bool {
	return slices.ContainsFunc(c.Statements, func(s Statement) bool { return s.Writes() })
}

// Has reports whether one of the call's statements has this name.
func (c *CollectionCall) Has(name string) bool {
	return slices.ContainsFunc(c.Statements, func(s Statement) bool { return s.Argv[0] == name })
}

func (c *CollectionCall) namedKeys() (set KeySet) {
	for i := range c.Statements {
		set |= c.Statements[i].namedKeys()
	}
	return set
}

// Keys returns the keys that the call may touch.
func (c *CollectionCall) Keys() (set KeySet) {
	for i := range c.Statements {
		set |= c.Statements[i].Keys()
	}
	return set
}

func (c *CollectionCall) String() string {
	var parts []string
	for _, s := range c.Statements {
		parts = append(parts, fmt.Sprintf("%d:%s", s.DB, strings.Join(s.Argv, " ")))
	}
	text := fmt.Sprintf("collection client %d: %s", c.Client, strings.Join(parts, "; "))
	switch {
	case c.NoEffect:
		return text + " → nothing done"
	case c.Unknown:
		return text + " → unknown"
	case c.Aborted:
		return fmt.Sprintf("%s → aborted [%d-%d]", text, c.Began, c.Ended)
	case c.Answers == nil:
		return text
	case c.Writes() && c.Keys()&c.Unannounced != 0:
		text += fmt.Sprintf(" (keys %#x unannounced)", c.Keys()&c.Unannounced)
	}
	return fmt.Sprintf("%s → %s [%d-%d]", text, strings.Join(c.Answers, "; "), c.Began, c.Ended)
}

// CollectionHistory is the list of all calls on a set of keys that begin empty.
type CollectionHistory struct {
	Calls    []*CollectionCall
	MaxValue int64 // bytes
	// LongStrings means that MaxValue does not limit strings.
	LongStrings bool
}

func (h *CollectionHistory) maxString() int64 {
	if h.LongStrings {
		return math.MaxInt32
	}
	return h.MaxValue
}

// maxCollectionStates is the state budget of a search. Most searches need as many states as there are calls.
const maxCollectionStates = 500_000

// CheckLinearizable returns an error unless the replies are those of the model, with each call taking effect
// atomically between its start and its end. A call of unknown outcome ran at any time after its start, or
// never.
//
// A transaction after WATCH must abort if a watched key has changed. It may abort only if a write command ran
// on that key, or may have run. A blocking command may starve only if each of its keys had nothing for it at
// some moment.
func (h *CollectionHistory) CheckLinearizable() error {
	s := collectionSearch{seen: map[searchPlace]bool{}}
	left := 0
	for _, c := range splitBlockingPops(h.Calls) {
		if c.NoEffect || c.Unknown && !c.Writes() {
			continue
		}
		s.calls = append(s.calls, searchCall{
			CollectionCall: c, keys: c.Keys(), maxValue: h.MaxValue, maxString: h.maxString(), excused: h.ExcusesAbort(c),
		})
		if !c.Unknown {
			left++
		}
	}
	slices.SortStableFunc(s.calls, func(a, b searchCall) int { return cmp.Compare(a.Ended, b.Ended) })
	s.orderPipelines(h)
	s.minLeft = left + 1
	switch {
	case s.searchFrom(&modelState{}, left):
		return nil
	case len(s.seen) >= maxCollectionStates:
		return fmt.Errorf("%w: %d calls; the search got as far as %s", ErrTooHard, len(s.calls), s.stuck)
	}
	return fmt.Errorf("no order of the commands gives these answers; the last that fits some is before %s, with the keys\n%s",
		s.stuck, &s.stuckKeys)
}

// splitBlockingPops replaces each pop of two keys by a pop of the key that it served. A client that waits
// is served by the key that is filled first, as in Redis. If the outcome is unknown, either key may have
// served it. If it starved, it did so on each key.
func splitBlockingPops(calls []*CollectionCall) (split []*CollectionCall) {
	for _, c := range calls {
		s := c.Statements[0]
		if !slices.Contains([]string{"blpop", "brpop", "bzpopmin"}, s.Argv[0]) || len(s.Argv) < 4 || c.NoEffect || !c.Unknown && c.Answers[0] == replyWrongType {
			split = append(split, c)
			continue
		}
		before := len(split)
		for _, key := range s.Argv[1:3] {
			if c.Unknown || c.Starved || strings.HasPrefix(c.Answers[0], key+" ") {
				one := *c
				one.Statements = []Statement{{DB: s.DB, Argv: []string{s.Argv[0], key, s.Argv[3]}}}
				split = append(split, &one)
			}
		}
		if len(split) == before {
			split = append(split, c)
		}
	}
	return split
}

// ExcusesAbort reports whether a write that failed, and so has no position in the order, may have aborted the
// transaction c. Such a write overlaps with the time from WATCH to c's end.
func (h *CollectionHistory) ExcusesAbort(c *CollectionCall) bool {
	if !c.Aborted {
		return false
	}
	for _, watch := range slices.Backward(h.Calls) {
		if watch.Client != c.Client || watch.Began > c.Began || !watch.Has("watch") {
			continue
		}
		excused := slices.ContainsFunc(h.Calls, func(o *CollectionCall) bool {
			return (o.Unknown || o.NoEffect || o.Starved) && o.Writes() && o.Began < c.Ended && o.Ended > watch.Began && o.Keys()&watch.Keys() != 0
		})
		if excused || !watch.AddsWatch {
			return excused
		}
	}
	return false
}

// mustFollow reports whether c can take effect only after p, an earlier call of its pipeline, as
// docs/guarantees.md promises. Calls without a common key lose their order in a crash, and beside a flush
// that bypasses the key queues.
func (h *CollectionHistory) mustFollow(c, p *CollectionCall) bool {
	if c.namedKeys()&p.namedKeys() != 0 {
		return !p.Unknown || p.Crashed && c.Crashed
	}
	return !p.Unknown && !slices.ContainsFunc(h.Calls, func(o *CollectionCall) bool {
		return o.Began < p.Ended && o.Ended > p.Began && !o.Gated && o.Has("flushdb")
	})
}

// orderPipelines links the calls of each pipeline. s.calls must be in its final order.
func (s *collectionSearch) orderPipelines(h *CollectionHistory) {
	for i := range s.calls {
		c := &s.calls[i]
		for p := c.After; p != nil; p = p.After {
			at := slices.IndexFunc(s.calls, func(o searchCall) bool { return o.CollectionCall == p })
			if at >= 0 && h.mustFollow(c.CollectionCall, p) {
				c.follows, s.calls[at].precedes = append(c.follows, at), true
			}
		}
	}
}

// watchState is a client's WATCH. Each field is a bit set of keys.
type watchState struct{ keys, written, changed KeySet }

type modelState struct {
	keys    keyspace
	watches [CollectionClients]watchState
}

// searchPlace identifies a node of the search.
type searchPlace struct {
	done    [MaxCollectionCalls / 64]uint64
	keys    uint64 // hash
	watches [CollectionClients]watchState
}

type searchCall struct {
	*CollectionCall
	keys      KeySet
	maxValue  int64
	maxString int64
	follows   []int // the calls of its pipeline that must take effect first
	precedes  bool  // another call follows it
	excused   bool  // see ExcusesAbort
}

type collectionSearch struct {
	calls []searchCall // sorted by their end, so those of unknown outcome are last
	done  [MaxCollectionCalls / 64]uint64
	seen  map[searchPlace]bool

	minLeft   int // number of calls left at the deepest point of the search
	stuck     *CollectionCall
	stuckKeys keyspace
}

func (s *collectionSearch) isDone(i int) bool { return s.done[i/64]>>(i%64)&1 == 1 }

// searchFrom continues the search from a state, with left calls of known outcome still to take effect. It
// reports whether it found a linearization.
func (s *collectionSearch) searchFrom(state *modelState, left int) bool {
	if left == 0 {
		return true
	}
	place := searchPlace{done: s.done, watches: state.watches}
	for _, v := range state.keys {
		if place.keys *= 0x9e3779b97f4a7c15; v != nil {
			place.keys += v.hash
		}
	}
	if s.seen[place] || len(s.seen) >= maxCollectionStates {
		return false
	}
	s.seen[place] = true
	first := 0
	for s.isDone(first) {
		first++
	}
	if left < s.minLeft {
		s.minLeft, s.stuck, s.stuckKeys = left, s.calls[first].CollectionCall, state.keys
	}
	for i := first; i < len(s.calls); i++ {
		c := &s.calls[i]
		if s.isDone(i) || c.Began > s.calls[first].Ended || slices.ContainsFunc(c.follows, func(p int) bool { return !s.isDone(p) }) {
			continue
		}
		s.done[i/64] ^= 1 << (i % 64)
		if s.tryCall(state, c, left) {
			return true
		}
		s.done[i/64] ^= 1 << (i % 64)
	}
	return false
}

// tryCall continues the search with c, once for each set of its keys and fields that may have expired before
// it.
func (s *collectionSearch) tryCall(state *modelState, c *searchCall, left int) bool {
	keys := c.keys
	if c.Statements[0].Argv[0] == "swapdb" {
		keys = 0 // it reads none
	}
	if c.Watched {
		keys |= state.watches[c.Client].keys
	}
	var may, must KeySet
	for k, v := range state.keys {
		switch {
		case keys>>k&1 == 0 || v == nil || v.minExpiry == 0:
		case c.Low > v.maxExpiry && !c.Aborted && !c.Starved: // these may have another cause, and show no expiry
			must |= 1 << k
		case max(c.High, c.Latest) >= v.minExpiry:
			may |= 1 << k
		}
	}
	if !c.Unknown {
		left--
	}
	for some := KeySet(0); ; some = (some - may) & may { // all subsets of may
		next := *state
		next.expire(must | some)
		if state.expiresInOrder(c, some, may&^some) && next.expireFields(c, keys, func(next *modelState) bool {
			before := next.keys // an unknown call that changes nothing may as well run later, or never
			return next.run(c) && !(c.Unknown && !c.precedes && next.keys == before) && s.searchFrom(next, left)
		}) {
			return true
		}
		if some == may {
			return false
		}
	}
}

// expiresInOrder reports whether there is a moment at which the keys in gone have expired, and those in kept
// have not. A call sees all its keys at one moment, however long it runs, unless another core's clock has
// removed some.
func (m *modelState) expiresInOrder(c *searchCall, gone, kept KeySet) bool {
	if gone == 0 || c.Unknown || c.Aborted || !c.ClockWasLatest || c.Latest > c.High {
		return true
	}
	from, to := c.Low, c.High
	for k, v := range m.keys {
		if (gone&c.keys)>>k&1 == 1 {
			from = max(from, v.minExpiry)
		} else if (kept&c.keys)>>k&1 == 1 {
			to = min(to, v.maxExpiry)
		}
	}
	return from <= to
}

func (m *modelState) expire(keys KeySet) {
	for k := range m.keys {
		if keys>>k&1 == 1 {
			m.keys[k] = nil
		}
	}
	m.touch(keys, keys)
}

// touch records in all watches that write commands ran on some keys, and changed some.
func (m *modelState) touch(written, changed KeySet) {
	for i := range m.watches {
		w := &m.watches[i]
		w.written |= written & w.keys
		w.changed |= changed & w.keys
	}
}

// run applies a call, and reports whether the model gives the call's answers.
func (m *modelState) run(c *searchCall) bool {
	if c.Watched {
		w := m.watches[c.Client]
		if m.watches[c.Client] = (watchState{}); c.Aborted {
			return w.written != 0 || c.excused
		}
		if w.changed != 0 {
			return false
		}
	}
	if c.Has("spin") { // it cannot end by itself, and so must never have an effect
		return false
	}
	if c.Starved { // a key of another type does not wake a client
		keys := m.keys
		reply := keys.apply(&c.Statements[0], c)
		return reply == replyNil || reply == replyWrongType
	}
	for i := range c.Statements {
		s, before := &c.Statements[i], m.keys
		reply := m.keys.apply(s, c)
		if !c.Unknown && (i >= len(c.Answers) || !s.allowsAnswer(reply, c.Answers[i])) {
			return false
		}
		if c.AddsWatch {
			m.watches[c.Client].keys |= s.Keys()
		} else if s.Argv[0] == "watch" {
			m.watches[c.Client] = watchState{keys: s.Keys()}
		}
		if s.Writes() {
			changed := KeySet(0)
			for k := range before {
				if before[k] != m.keys[k] && (before[k] == nil || !s.changesOnlyGroups()) {
					changed |= 1 << k
				}
			}
			if m.touch(s.Keys(), changed); changed&c.Unannounced != 0 && !c.Unknown {
				return false
			}
		}
	}
	return true
}
