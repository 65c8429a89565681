package check

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/history"
)

func TestGapsWithoutSuccessfulOperation(t *testing.T) {
	if got := (Liveness{}).LongestGap(nil); got != 0 {
		t.Errorf("gap %v, want 0s", got)
	}
	failed := []history.Operation{{Invoke: 2, Outcome: history.Unknown}, {Invoke: 9, Outcome: history.Unknown}}
	if got := (Liveness{}).LongestGap(failed); got != 7 {
		t.Errorf("gap %v, want 7ns", got)
	}
}
