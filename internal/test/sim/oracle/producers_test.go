package oracle

import (
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
)

// TestValuesObservedLate checks a history whose late replies show values that had to be written early,
// among overlapping calls.
func TestValuesObservedLate(t *testing.T) {
	var s historyBuilder
	s.MaxValue = 1_000_000
	by := func(client int) func(*Call) {
		return func(c *Call) { c.Client, c.Ended = client, 10_000+c.Began }
	}
	for i := range 8 { // each must take effect while the key is absent
		value := fmt.Sprintf("a%d.", i)
		s.add(command.Append, value, unknown)
		s.add(command.Get, "", func(c *Call) { shows(value)(c); by(MaxClients - 1)(c) })
	}
	for i := range 8 {
		for client := range 4 {
			s.add(command.Set, fmt.Sprintf("v%d-%d.", i, client), by(client))
			s.add(command.Del, "", by(client))
		}
	}
	if err := s.CheckLinearizable(0, 0); err != nil {
		t.Error(err)
	}
}
