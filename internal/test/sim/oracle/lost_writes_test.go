package oracle

import (
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// historyBuilder builds a history of sequential calls on key 0.
type historyBuilder struct {
	History
	clock int64
}

func (s *historyBuilder) add(op *command.Command, value string, change func(*Call)) *Call {
	c := &Call{Began: s.clock + 1, Ended: s.clock + 2, High: math.MaxInt64, Code: command.OK}
	s.clock += 2
	c.In.Cmd, c.In.Value = op, []byte(value)
	if op == command.Del || op == command.IncrBy {
		c.Code, c.N = command.Int, 1
	}
	if change != nil {
		change(c)
	}
	s.Calls = append(s.Calls, c)
	return c
}

func unknown(c *Call) { c.Unknown, c.Ended = true, math.MaxInt64 }
func refused(c *Call) { c.NoEffect, c.Fault = true, fault.Busy }
func shows(v string) func(*Call) {
	return func(c *Call) { c.Code, c.Value = command.Bulk, v }
}

const none = "-"

type writesCase struct {
	name, held, wrong string
	build             func(*historyBuilder)
}

// TestWrites checks final replica values and replies against histories.
func TestWrites(t *testing.T) {
	for _, test := range slices.Concat(replicaCases, readCases) {
		var s historyBuilder
		test.build(&s)
		w := s.Writes(0, 0, "key")
		err := w.CheckReads()
		for _, check := range []func(string) error{w.CheckPhantom, w.CheckStale} {
			if err == nil && test.held != none {
				err = check(test.held)
			}
		}
		if err == nil && test.held == none {
			err = w.CheckLost()
		}
		if (err == nil) != (test.wrong == "") || err != nil && !strings.Contains(err.Error(), test.wrong) {
			t.Errorf("%s: %v, want %q", test.name, err, test.wrong)
		}
	}
}

var replicaCases = []writesCase{
	{"the last write", "b1.", "", func(s *historyBuilder) { s.add(command.Set, "a1.", nil); s.add(command.Set, "b1.", nil) }},
	{"an older write", "a1.", "acknowledged later", func(s *historyBuilder) { s.add(command.Set, "a1.", nil); s.add(command.Set, "b1.", nil) }},
	{"nothing", none, "no copy holds", func(s *historyBuilder) { s.add(command.Set, "a1.", nil) }},
	{"nothing, perhaps deleted", none, "", func(s *historyBuilder) { s.add(command.Set, "a1.", nil); s.add(command.Del, "", unknown) }},
	{"nothing, deleted before", none, "no copy holds", func(s *historyBuilder) { s.add(command.Del, "", nil); s.add(command.Set, "a1.", nil) }},
	{"nothing, expires", none, "", func(s *historyBuilder) {
		s.add(command.Set, "a1.", func(c *Call) { c.In.Flags, c.In.N = command.PX, 10 })
	}},
	{"an unknown write", "b1.", "", func(s *historyBuilder) { s.add(command.Set, "b1.", unknown); s.add(command.Set, "a1.", nil) }},
	{"a refused write", "b1.", "told BUSY", func(s *historyBuilder) { s.add(command.Set, "a1.", nil); s.add(command.Set, "b1.", refused) }},
	{"an unknown write, refused when repeated", "b1.", "", func(s *historyBuilder) {
		s.add(command.Set, "b1.", unknown)
		s.add(command.Set, "b1.", refused).Repeats = true
	}},
	{"appended to a refused write", "b1.c1.", "told BUSY", func(s *historyBuilder) {
		s.add(command.Set, "b1.", refused)
		s.add(command.Append, "c1.", unknown)
	}},
	{"nobody's", "x1.", "nobody wrote", func(s *historyBuilder) { s.add(command.Set, "a1.", nil) }},
	{"pipelined, the first is left", "a1.", "acknowledged later", func(s *historyBuilder) {
		a := s.add(command.Set, "a1.", nil)
		b := s.add(command.Set, "b1.", nil)
		a.Ended, b.Ended = 10, 11
	}},
	{"at the same time", "a1.", "", func(s *historyBuilder) {
		a := s.add(command.Set, "a1.", nil)
		b := s.add(command.Set, "b1.", func(c *Call) { c.Client = 1 })
		a.Ended, b.Ended = 10, 11
	}},
	{"counted", "2", "", func(s *historyBuilder) {
		s.add(command.IncrBy, "", func(c *Call) { c.In.N = 1 })
		s.add(command.IncrBy, "", func(c *Call) { c.In.N = 1 })
	}},
	{"counted too far", "3", "nobody counted", func(s *historyBuilder) { s.add(command.IncrBy, "", func(c *Call) { c.In.N = 1 }) }},
	{"counted, then written", "1", "acknowledged later", func(s *historyBuilder) {
		s.add(command.IncrBy, "", func(c *Call) { c.In.N = 1 })
		s.add(command.Set, "a1.", nil)
	}},
}

var readCases = []writesCase{
	{"read after a delete", none, "came between", func(s *historyBuilder) {
		s.add(command.Set, "a1.", nil)
		s.add(command.Del, "", nil)
		s.add(command.Get, "", shows("a1."))
	}},
	{"read beside a delete", none, "", func(s *historyBuilder) {
		s.add(command.Set, "a1.", nil)
		s.add(command.Del, "", nil)
		s.add(command.Get, "", shows("a1.")).Began = 3
	}},
	{"read after it expired", none, "expired at", func(s *historyBuilder) {
		s.add(command.Set, "a1.", func(c *Call) { c.In.Flags, c.In.N, c.High = command.PX, 10, 100 })
		s.add(command.Get, "", shows("a1.")).Low = 111
	}},
	{"read before it was written", "a1.", "before it was written", func(s *historyBuilder) {
		s.add(command.Get, "", shows("a1."))
		s.add(command.Set, "a1.", nil)
	}},
}
