package campaign

import (
	"github.com/distributedstorage/ds/internal/test/sim/serverdisk"
)

// A mishap is something that a step does to the world. Rows names the lines of the table of faults
// in tables.md that it is a part of. One without weight is never drawn. do reports whether the fault was
// applied: false means that a precondition did not hold, and the fault was skipped.
type faultSpec struct {
	name   string
	rows   []faultClass
	weight uint32
	do     func(r *run, s *Step) (applied bool)
}

// always wraps a fault that has no precondition.
func always(do func(*run, *Step)) func(*run, *Step) bool {
	return func(r *run, s *Step) bool {
		do(r, s)
		return true
	}
}

// choose picks a fault by the step's number.
func choose(from []faultSpec, which uint32) *faultSpec {
	total := uint32(0)
	for i := range from {
		total += from[i].weight
	}
	n := which % total
	for i := range from {
		if n < from[i].weight {
			return &from[i]
		}
		n -= from[i].weight
	}
	panic("campaign: weights")
}

// inject does one of the faults.
func (r *run) inject(target string, from []faultSpec, s *Step) {
	r.happen(target, choose(from, s.Which), s)
}

// happen tries a fault, and counts it as applied or skipped.
func (r *run) happen(target string, f *faultSpec, s *Step) {
	if r.trace {
		r.notef("fault: %s, server %d, %d ms", f.name, s.Server, s.Millis)
	}
	applied := f.do(r, s)
	if !applied {
		r.notef(skippedNote)
	}
	r.out.Faults = append(r.out.Faults, FaultAttempt{FaultKind{target, f.name}, applied})
}

// skippedNote follows a skipped fault in the trace.
const skippedNote = "the fault was skipped"

// backup is a snapshot of a volume and the number of sessions that its server had had.
type backup struct {
	volume   serverdisk.Volume
	sessions int
}
