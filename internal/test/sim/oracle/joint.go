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

// Joint is a request about any of a few keys: a command, a transaction or a script.
type Joint struct {
	In           step.Input // nobody changes what it refers to
	Text         string     // shows it
	Began, Ended int64      // in the order of all requests and answers
	Unknown      bool       // nobody knows what became of it
	Nothing      bool       // certainly nothing was done
	Answer       string     // see Answered
}

func (c *Joint) String() string {
	switch {
	case c.Nothing:
		return c.Text + " → nothing done"
	case c.Unknown:
		return c.Text + " → unknown"
	case c.Answer == "":
		return c.Text
	}
	return fmt.Sprintf("%s → %s [%d-%d]", c.Text, c.Answer, c.Began, c.Ended)
}

// Joints is all that was asked of some keys.
type Joints struct {
	Calls    []*Joint
	MaxValue int // bytes
}

// jointStates is how many states a search may take. Most take as many as there are calls.
const jointStates = 100_000

// Fit demands that the answers are those of commands that ran one after the other, each between its
// beginning and its end. Those of unknown outcome ran at any time after their beginning, or never.
//
// What a command does to its keys is taken from the store's own functions: whether these do as
// Redis does is judged elsewhere (internal/test/difftest). Here it is judged that everything
// takes effect once, whole, in some order, and stays.
func (j *Joints) Fit() error {
	s := jointSearch{seen: map[string]bool{}}
	left := 0
	for _, c := range j.Calls {
		if !c.Nothing {
			s.calls = append(s.calls, c)
		}
		if !c.Nothing && !c.Unknown {
			left++
		}
	}
	slices.SortStableFunc(s.calls, func(a, b *Joint) int {
		return cmp.Or(cmp.Compare(a.Ended, b.Ended), cmp.Compare(a.Began, b.Began)) // those of unknown outcome last
	})
	s.done = make([]byte, len(s.calls))
	empty := resptest.New(func() int64 { return jointNow })
	empty.MaxValue = j.MaxValue
	s.least = left + 1
	if s.from(empty, left) {
		return nil
	}
	if len(s.seen) >= jointStates {
		return fmt.Errorf("%w: %d calls", ErrTooHard, len(s.calls))
	}
	return fmt.Errorf("no order of the commands gives these answers; the last that fits some is before %s, with the keys\n%s", s.stuck, s.state)
}

type jointSearch struct {
	calls []*Joint // in the order in which they ended
	done  []byte   // by call: 1 = it has taken effect
	seen  map[string]bool

	least int // how many calls were left where the search came farthest
	stuck *Joint
	state string
}

// from goes on from a state of the keys, when so many calls of known outcome have not taken effect.
func (s *jointSearch) from(keys *resptest.Core, left int) bool {
	if left == 0 {
		return true
	}
	state := keys.State()
	if place := string(s.done) + state; s.seen[place] || len(s.seen) >= jointStates {
		return false
	} else {
		s.seen[place] = true
	}
	first := s.calls[slices.Index(s.done, 0)] // one must take effect before the first of them ends
	if left < s.least {
		s.least, s.stuck, s.state = left, first, state
	}
	for i, c := range s.calls {
		if s.done[i] == 1 || c.Began > first.Ended {
			continue
		}
		next := keys.Clone()
		r, body := next.Answer(&c.In)
		switch refused := c.In.Op == step.OpExec && c.Answer == aborted; {
		case c.Unknown && next.State() == state:
			continue // it may as well run later, or never
		case refused && c.In.Found:
			// The store may refuse a transaction whose keys nobody has touched: it forgets who
			// watches when it restarts, and a write of unknown outcome counts.
			next = keys
		case !c.Unknown && Answered(&r, body) != c.Answer:
			continue
		}
		s.done[i] = 1
		if c.Unknown && s.from(next, left) || !c.Unknown && s.from(next, left-1) {
			return true
		}
		s.done[i] = 0
	}
	return false
}

// The times of which the answers are made do not matter, if each is given far from all others.
const (
	jointNow = 1_700_000_000_000
	// FarMillis is the least time between two expiries, in milliseconds. A run is shorter, and its
	// clocks go less wrong.
	FarMillis = 10_000_000_000_000
)

// aborted is the answer of a transaction that was not executed.
var aborted = shown(&command.Reply{Kind: command.Nil})

// Answered shows an answer, so that two can be compared. Of a time it tells which it is, however
// late it was asked for.
func Answered(r *step.Reply, body []byte) string {
	return shown(&command.Reply{Kind: r.Code, N: r.N, Text: r.Text, Bytes: body})
}

func shown(r *command.Reply) string {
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
			one, b = command.Next(b)
			text += shown(&one) + " "
		}
		return text + "]"
	}
	return fmt.Sprintf("%d:%q", r.Kind, r.Text+string(r.Bytes))
}
