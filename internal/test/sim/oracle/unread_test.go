package oracle

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// TestManyUnread checks that the search reaches a verdict with any number of unobserved writes of unknown
// outcome.
func TestManyUnread(t *testing.T) {
	for _, absent := range []bool{false, true} {
		var s historyBuilder
		s.MaxValue = 1_000_000
		for i := range 200 {
			value, flags := fmt.Sprintf("v%d.", i), []command.Flag{0, command.GetOld, command.NX, command.XX}[i%4]
			s.add(command.Set, value, func(c *Call) { unknown(c); c.In.Flags = flags })
			s.add(command.Append, value+"a.", unknown)
			s.add(command.Del, "", unknown)
		}
		found := int64(1)
		if absent {
			found = 2 // impossible for one key
		}
		for i := range 3 {
			s.add(command.Del, "", func(c *Call) { c.N, c.Client = found, i })
			s.add(command.Set, fmt.Sprintf("w%d.", i), nil)
			s.add(command.Get, "", shows(fmt.Sprintf("w%d.", i)))
		}
		for d := unknownAll; ; d-- {
			s.collectObserved(0)
			if got := linearize(s.callsOnKey(0, 0, d), s.MaxValue); got == tooHard || (got == linearizable) == absent && d == unknownAll {
				t.Errorf("absent %v, level %d: verdict %d", absent, d, got)
			}
			if d == unknownObserved {
				break
			}
		}
	}
}

// TestUnreadLength checks that an APPEND reveals the length of an unobserved value.
func TestUnreadLength(t *testing.T) {
	for n, want := range map[int64]bool{1: false, 2: true, 4: true, 6: true, 8: true, 10: false} {
		var s historyBuilder
		s.MaxValue = 100
		s.add(command.Append, "a.", unknown)
		s.add(command.Append, "bbb.", unknown)
		s.add(command.Append, "c.", func(c *Call) { c.Code, c.N = command.Int, n })
		if got := s.CheckLinearizable(0, 0) == nil; got != want {
			t.Errorf("a length of %d has the verdict %v", n, got)
		}
	}
}

// TestUnreadLengths checks that the search finds, among many unobserved writes, one of the required length.
func TestUnreadLengths(t *testing.T) {
	for n, want := range map[int64]bool{12: true, 13: false, 14: true, 16: true, 18: false} {
		var s historyBuilder
		s.MaxValue = 1_000_000
		for i := range 300 {
			s.add(command.Set, fmt.Sprintf("%03d%s.", i, strings.Repeat("~", 4+i/100*2)), unknown)
		}
		s.add(command.Append, "abc.", func(c *Call) { c.Code, c.N = command.Int, n })
		s.add(command.Append, "def.", func(c *Call) { c.Code, c.N = command.Int, 12 })
		s.collectObserved(0)
		if got := linearize(s.callsOnKey(0, 0, unknownAll), s.MaxValue); got == tooHard || (got == linearizable) != want {
			t.Errorf("a length of %d has the verdict %d", n, got)
		}
	}
}
