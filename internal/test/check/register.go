package check

import (
	"math"

	"github.com/distributedstorage/ds/internal/test/history"
)

const never = math.MaxInt64

// register is the history of one key. Failed writes are kept separately.
type register struct {
	key    string
	writes []history.Operation // writes and deletes that took effect or may have; see boundUnknownWrites
	reads  []history.Operation // successful reads
	byID   map[string]int      // index in writes by value
	failed map[string]bool     // values of writes that definitely had no effect
}

// splitByKey groups a history into registers.
func splitByKey(ops []history.Operation) map[string]*register {
	registers := map[string]*register{}
	for _, op := range ops {
		r := registers[op.Key]
		if r == nil {
			r = &register{key: op.Key, byID: map[string]int{}, failed: map[string]bool{}}
			registers[op.Key] = r
		}
		r.add(op)
	}
	for _, r := range registers {
		r.boundUnknownWrites()
	}
	return registers
}

func (r *register) add(op history.Operation) {
	if op.Kind == history.Read {
		if op.Outcome == history.OK {
			r.reads = append(r.reads, op)
		}
		return
	}
	if op.Outcome == history.Failed {
		if op.Kind == history.Write {
			r.failed[op.Value] = true
		}
		return
	}
	if op.Kind == history.Write {
		r.byID[op.Value] = len(r.writes)
	} else {
		op.Value = ""
	}
	r.writes = append(r.writes, op)
}

// boundUnknownWrites sets the return time of each write of unknown outcome to the end of the first read
// that observed it, or to never. Values are unique, so that read proves that this write had taken effect.
func (r *register) boundUnknownWrites() {
	for i := range r.writes {
		if r.writes[i].Outcome == history.Unknown {
			r.writes[i].Return = never
		}
	}
	for _, read := range r.reads {
		i, ok := r.byID[read.Value]
		if ok && r.writes[i].Outcome == history.Unknown {
			r.writes[i].Return = min(r.writes[i].Return, read.Return)
		}
	}
}
