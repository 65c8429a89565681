package campaign

import (
	"slices"
	"strings"
	"testing"
)

func TestFaultKindsAreUnique(t *testing.T) {
	kinds := faultKinds()
	for i, kind := range kinds {
		if slices.Contains(kinds[:i], kind) {
			t.Errorf("two faults are counted as %q", kind)
		}
	}
}

// The volume of a server cannot be restored before a backup was made.
func TestSkippedFaultIsNotCountedAsApplied(t *testing.T) {
	r := newRun(Draw(1), true)
	r.execute(func() {
		r.boot()
		for _, name := range []string{"volume restored from a stale backup", "restart"} {
			i := slices.IndexFunc(serverVolumeFaults, func(m faultSpec) bool { return m.name == name })
			r.injectFault(targetDownServer, &serverVolumeFaults[i], &Step{})
		}
	})
	counts := FaultCounts{}
	counts.add(r.out.Faults)
	if got := counts[FaultKind{targetDownServer, "volume restored from a stale backup"}]; got != (FaultCount{Skipped: 1}) {
		t.Errorf("the restore is counted as %+v", got)
	}
	if got := counts.Sum(); got != (FaultCount{Applied: 1, Skipped: 1}) {
		t.Errorf("the sum is %+v", got)
	}
	if n := strings.Count(r.out.Trace, skippedNote); n != 1 {
		t.Errorf("the trace shows %d skipped faults", n)
	}
}

func TestRarelyAppliedFaults(t *testing.T) {
	kinds, counts := faultKinds(), FaultCounts{}
	for _, kind := range kinds[1:] { // the first is never drawn
		counts[kind] = FaultCount{Applied: 5}
	}
	counts[kinds[1]] = FaultCount{Applied: 4, Skipped: 1000}
	if rare := counts.RarelyApplied(5 * SeedsPerFault); !slices.Equal(rare, kinds[:2]) {
		t.Errorf("got %q, want %q", rare, kinds[:2])
	}
}
