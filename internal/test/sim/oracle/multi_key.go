package oracle

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp/resptest"
)

// MultiKeyCall is a request on any of a few keys: a command, a transaction or a script.
type MultiKeyCall struct {
	In           step.Input // the memory that it refers to must not change
	Text         string     // for messages
	Began, Ended int64      // logical time, which orders all requests and replies
	Unknown      bool       // the outcome is unknown
	NoEffect     bool       // the call certainly had no effect
	Answer       string     // see FormatReply

	After   []*MultiKeyCall // the earlier calls of its pipeline
	Crashed bool            // the outcome is unknown because the router died, and it had not refused the call
}

func (c *MultiKeyCall) String() string {
	switch {
	case c.NoEffect:
		return c.Text + " → nothing done"
	case c.Unknown:
		return c.Text + " → unknown"
	case c.Answer == "":
		return c.Text
	}
	return fmt.Sprintf("%s → %s [%d-%d]", c.Text, c.Answer, c.Began, c.Ended)
}

// MultiKeyHistory is the list of all calls on a set of keys.
type MultiKeyHistory struct {
	Calls    []*MultiKeyCall
	MaxValue int // bytes
}

// maxMultiKeyStates is the state budget of a search. Most searches need as many states as there are calls.
const maxMultiKeyStates = 100_000

// CheckLinearizable returns an error unless the replies are those of commands that ran one at a time, each
// between its start and its end. A call with an unknown outcome ran at any time after its start, or never.
//
// The effect of a command is taken from the store's own functions; internal/test/difftest compares those
// with Redis. This check is that every call takes effect once, atomically, in some order, and is not lost.
func (j *MultiKeyHistory) CheckLinearizable() error {
	s := multiKeySearch{seen: map[string]bool{}}
	left := 0
	for _, c := range j.Calls {
		if !c.NoEffect {
			s.calls = append(s.calls, c)
		}
		if !c.NoEffect && !c.Unknown {
			left++
		}
	}
	slices.SortStableFunc(s.calls, func(a, b *MultiKeyCall) int {
		// calls with an unknown outcome come last
		return cmp.Or(cmp.Compare(a.Ended, b.Ended), cmp.Compare(a.Began, b.Began))
	})
	s.orderPipelines()
	s.done = make([]byte, len(s.calls))
	empty := resptest.New(func() int64 { return fixedNow })
	empty.MaxValue = j.MaxValue
	s.minLeft = left + 1
	if s.searchFrom(empty, left) {
		return nil
	}
	if len(s.seen) >= maxMultiKeyStates {
		return fmt.Errorf("%w: %d calls", ErrTooHard, len(s.calls))
	}
	return fmt.Errorf("no order of the commands gives these answers; the last that fits some is before %s, with the keys\n%s", s.stuck, s.state)
}

type multiKeySearch struct {
	calls []*MultiKeyCall // sorted by their end
	done  []byte          // by call: 1 = it has taken effect
	seen  map[string]bool

	follows  [][]int // by call: the calls of its pipeline that must take effect first
	precedes []bool  // by call: it appears in follows

	minLeft int // number of calls left at the deepest point of the search
	stuck   *MultiKeyCall
	state   string
}

// searchFrom continues the search from a state of the keys, with left calls of known outcome still to take
// effect. It reports whether it found a linearization.
func (s *multiKeySearch) searchFrom(keys *resptest.Core, left int) bool {
	if left == 0 {
		return true
	}
	state := keys.State()
	if place := string(s.done) + state; s.seen[place] || len(s.seen) >= maxMultiKeyStates {
		return false
	} else {
		s.seen[place] = true
	}
	first := s.calls[slices.Index(s.done, 0)] // the next call must start before this one ends
	if left < s.minLeft {
		s.minLeft, s.stuck, s.state = left, first, state
	}
	for i, c := range s.calls {
		if s.done[i] == 1 || c.Began > first.Ended || s.awaitsPipeline(i) {
			continue
		}
		next := keys.Clone()
		r, body := next.Execute(&c.In)
		switch refused := c.In.Op == step.OpExec && c.Answer == aborted; {
		case c.Unknown && !s.precedes[i] && next.State() == state:
			continue // it may as well run later, or never
		case refused && c.In.Watched:
			// The store may abort a transaction whose watched keys are unchanged: it loses its watches in a
			// restart, and a write with an unknown outcome counts as a change.
			next = keys
		case !c.Unknown && FormatReply(&r, body) != c.Answer:
			continue
		}
		s.done[i] = 1
		if c.Unknown && s.searchFrom(next, left) || !c.Unknown && s.searchFrom(next, left-1) {
			return true
		}
		s.done[i] = 0
	}
	return false
}

// The exact times in replies do not matter, because the workload sets expiries that are far apart.
const (
	fixedNow = 1_700_000_000_000
	// FarMillis is the minimum distance between two expiries, in milliseconds. It exceeds the length of a
	// run and all its clock errors.
	FarMillis = 10_000_000_000_000
)

// aborted is the reply to a transaction that was not executed.
var aborted = formatCommandReply(&command.Reply{Kind: command.Nil})

// FormatReply formats a reply for comparison. It rounds times to a multiple of FarMillis, so that the
// result does not depend on when a TTL was read.
func FormatReply(r *step.Reply, body []byte) string {
	return formatCommandReply(&command.Reply{Kind: r.Code, N: r.N, Text: r.Text, Bytes: body})
}

func formatCommandReply(r *command.Reply) string {
	n := r.N
	for _, far := range []int64{FarMillis, FarMillis / 1000} {
		if n >= far/2 && n < math.MaxInt64/2 {
			n = (n + far/10) / far * far
			break
		}
	}
	switch r.Kind {
	case command.OK:
		return "OK"
	case command.Nil:
		return "nil"
	case command.Int:
		return fmt.Sprint(n)
	case command.Array, command.Map, command.Members:
		text := "["
		for b := r.Bytes; len(b) > 0; {
			var one command.Reply
			one, b = command.NextReply(b)
			text += formatCommandReply(&one) + " "
		}
		return text + "]"
	}
	return fmt.Sprintf("%d:%q", r.Kind, r.Text+string(r.Bytes))
}
