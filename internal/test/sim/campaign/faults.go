package campaign

// faultSpec describes a fault that a step can inject. classes lists the rows of the fault table in
// tables.md that it belongs to. A fault with weight 0 is never drawn at random. do reports whether the
// fault was applied: false means that a precondition did not hold, and the fault was skipped.
type faultSpec struct {
	name    string
	classes []faultClass
	weight  uint32
	do      func(r *run, s *Step) (applied bool)
}

// always wraps a fault that has no precondition.
func always(do func(*run, *Step)) func(*run, *Step) bool {
	return func(r *run, s *Step) bool {
		do(r, s)
		return true
	}
}

// chooseFault picks a fault by weight, using which as the random number.
func chooseFault(from []faultSpec, which uint32) *faultSpec {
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

// injectRandom injects the fault that the step selects from a table.
func (r *run) injectRandom(target string, from []faultSpec, s *Step) {
	r.injectFault(target, chooseFault(from, s.Which), s)
}

// injectFault attempts a fault, and counts it as applied or skipped.
func (r *run) injectFault(target string, f *faultSpec, s *Step) {
	if r.trace {
		r.tracef("fault: %s, server %d, %d ms", f.name, s.Server, s.Millis)
	}
	applied := f.do(r, s)
	if !applied {
		r.tracef(skippedNote)
	}
	r.out.Faults = append(r.out.Faults, FaultAttempt{FaultKind{target, f.name}, applied})
}

// skippedNote follows a skipped fault in the trace.
const skippedNote = "the fault was skipped"
