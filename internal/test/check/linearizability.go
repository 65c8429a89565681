package check

import (
	"fmt"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/distributedstorage/ds/internal/test/history"
)

// checkLinearizable checks the register's history with porcupine.
func (r *register) checkLinearizable(timeout time.Duration) []Finding {
	if len(r.reads) == 0 {
		return nil // writes alone are always linearizable
	}
	switch porcupine.CheckOperationsTimeout(model, r.porcupineHistory(), timeout) {
	case porcupine.Ok:
		return nil
	case porcupine.Illegal:
		return []Finding{{Fresh, r.key, "is not a linearizable register: " + r.explainViolation()}}
	}
	return []Finding{{Undecided, r.key, fmt.Sprintf("linearizability check timed out after %v, with %d writes and %d reads",
		timeout, len(r.writes), len(r.reads))}}
}

// porcupineHistory converts the register's history. It omits writes of unknown outcome that no read
// observed. Values are unique, so any valid order stays valid without them, and each one would double the
// search.
func (r *register) porcupineHistory() []porcupine.Operation {
	seen := map[string]bool{}
	for _, read := range r.reads {
		seen[read.Value] = true
	}
	var ops []porcupine.Operation
	for _, w := range r.writes {
		if w.Outcome == history.OK || seen[w.Value] {
			ops = append(ops, event(w))
		}
	}
	for _, read := range r.reads {
		ops = append(ops, event(read))
	}
	return ops
}

func event(op history.Operation) porcupine.Operation {
	return porcupine.Operation{
		ClientId: int(op.Client), Input: access{op.Kind == history.Read, op.Value},
		Call: op.Invoke, Return: op.Return,
	}
}

// access is a read that returned value, or a write of value. "" means absent.
type access struct {
	read  bool
	value string
}

// model is an initially empty register.
var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		a := input.(access)
		if a.read {
			return state == a.value, state
		}
		return true, a.value
	},
	DescribeOperation: func(input, _ any) string {
		a := input.(access)
		if a.read {
			return "read " + formatValue(a.value)
		}
		return "write " + formatValue(a.value)
	},
}

// explainViolation describes a read that is stale on its own, if there is one. The history may also be
// invalid only as a whole.
func (r *register) explainViolation() string {
	for _, read := range r.reads {
		if s := r.describeStale(read); s != "" {
			return s
		}
	}
	return fmt.Sprintf("%d writes and %d reads that no order explains", len(r.writes), len(r.reads))
}

// describeStale returns a description if an acknowledged write lies entirely between the write that read
// observed and read itself. Otherwise it returns "".
func (r *register) describeStale(read history.Operation) string {
	explained := r.latestWriteTime(read.Value)
	for _, w := range r.writes {
		if w.Outcome == history.OK && w.Invoke > explained && w.Return < read.Invoke {
			return fmt.Sprintf("a read at %s returned %s, though %s of %s was acknowledged at %s",
				formatTime(read.Invoke), formatValue(read.Value), w.Kind, formatValue(w.Value), formatTime(w.Return))
		}
	}
	return ""
}
