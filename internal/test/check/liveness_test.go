package check

import (
	"slices"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/history"
)

func TestGapsWithoutSuccessfulOperation(t *testing.T) {
	if got := (Liveness{}).Gaps(nil); !slices.Equal(got, []time.Duration{0}) {
		t.Errorf("gaps %v, want [0s]", got)
	}
	failed := []history.Operation{{Invoke: 2, Outcome: history.Unknown}, {Invoke: 9, Outcome: history.Unknown}}
	if got := (Liveness{}).Gaps(failed); got[0] != 7 {
		t.Errorf("gaps %v, want 7ns first", got)
	}
}
