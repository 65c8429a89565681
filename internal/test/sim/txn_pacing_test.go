package sim

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A transaction copies its medium values to the lanes in several steps.
func TestStepCopiesABoundedPartOfATransaction(t *testing.T) {
	const keys, valueBytes = 100, 30_000
	s := newHarness(t, nil)
	longest := 0
	s.OnStep = func(e *step.Effects) {
		for i := range e.Lanes {
			longest = max(longest, len(e.Lanes[i].Buf))
		}
	}
	line := "mset"
	for n := range keys {
		line += fmt.Sprintf(" k%d %s", n, strings.Repeat("x", valueBytes))
	}
	tag := s.send(false, line)
	s.Pass(int64(keys * valueBytes / s.Config.MaxStepCopyBytes))
	require.Equal(t, s.answers[tag], "OK")
	if longest < valueBytes || longest > s.Config.MaxStepCopyBytes+2*valueBytes {
		t.Errorf("a step copies %d bytes to one lane", longest)
	}
	s.requireIdle()
}
