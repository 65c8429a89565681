package oracle

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/test/require"
)

// newBacklog returns a history in which three clients send all their calls before the first reply. The calls run in
// the order of their arrival, but client 0 gets no reply.
func newBacklog(rng *rand.Rand, calls int) *History {
	s, value := historyBuilder{History: History{MaxValue: 1_000_000}}, ""
	for i := range calls {
		text := fmt.Sprintf("v%d%s.", i, strings.Repeat("~", 50*rng.IntN(2)))
		var c *Call
		switch roll := rng.IntN(10); {
		case roll < 3:
			c, value = s.add(command.Set, text, nil), text
		case roll < 5:
			c, value = s.add(command.Append, text, nil), value+text
			c.Code, c.N = command.Int, int64(len(value))
		case roll < 8:
			c = s.add(command.Del, "", nil)
			c.N, value = int64(min(1, len(value))), ""
		case value == "":
			c = s.add(command.Get, "", func(c *Call) { c.Code = command.Nil })
		default:
			c = s.add(command.Get, "", shows(value))
		}
		c.Client = rng.IntN(3)
		c.Ended += int64(2 * calls)
		if c.Client == 0 {
			unknown(c)
			c.Value = ""
		}
	}
	return &s.History
}

// TestBacklogOfDisconnectedClient checks that the search reaches a verdict if many calls of unknown outcome have taken
// effect between concurrent ones.
func TestBacklogOfDisconnectedClient(t *testing.T) {
	h := newBacklog(rand.New(rand.NewPCG(4, 1)), 300)
	h.collectObserved(0)
	calls := h.callsOnKey(0, 0, unknownAll)
	var few []order
	for _, o := range orders[:5] {
		o.states = 2000
		few = append(few, o)
	}
	require.Equal(t, linearizeWith(few, calls, h.MaxValue), linearizable)
}
