package oracle

import (
	"math"
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// TestPipelineOrder judges a pipeline of two writes, of which a reader sees the second before the first.
func TestPipelineOrder(t *testing.T) {
	call := func(do *command.Command, key string, began, ended int64, reply command.Reply) *MultiKeyCall {
		in := step.Input{Op: step.OpCommand, Cmd: do, Key: []byte(key), Args: command.Args{Value: []byte("x")}}
		return &MultiKeyCall{In: in, Began: began, Ended: ended, Answer: formatCommandReply(&reply)}
	}
	ok, absent := command.Reply{Kind: command.OK}, command.Reply{Kind: command.Nil}
	for name, c := range map[string]struct {
		key            string // of the second write
		crashed, legal bool
	}{
		"the replies arrive after the reads": {"b", false, false},
		"a crash, different keys":            {"b", true, true},
		"a crash, one key":                   {"a", true, false},
	} {
		first, second := call(command.Set, "a", 1, 7, ok), call(command.Set, c.key, 2, 8, ok)
		first.In.Value, second.After = []byte("first"), []*MultiKeyCall{first}
		reads := []*MultiKeyCall{call(command.Get, c.key, 3, 4, command.Reply{Kind: command.Bulk, Text: "x"}), call(command.Get, "a", 5, 6, absent)}
		if c.key == "a" {
			reads[1] = call(command.Get, "a", 5, 6, command.Reply{Kind: command.Bulk, Text: "first"})
		}
		for _, w := range []*MultiKeyCall{first, second} {
			if w.Unknown, w.Crashed = c.crashed, c.crashed; c.crashed {
				w.Ended = math.MaxInt64
			}
		}
		h := MultiKeyHistory{Calls: append(reads, first, second), MaxValue: 100}
		if err := h.CheckLinearizable(); (err == nil) != c.legal {
			t.Errorf("%s: %v", name, err)
		}
		if second.After = nil; h.CheckLinearizable() != nil {
			t.Errorf("%s: the history is rejected even without a pipeline", name)
		}
	}
}
