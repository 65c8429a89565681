package require

import (
	"context"
	"io"
	"os/exec"
	"testing"
	"testing/synctest"
	"time"
)

func TestPausedTimeDoesNotCount(t *testing.T) {
	began, clock := time.Now(), StartClock()
	defer clock.Stop()
	NoError(t, exec.Command("sh", "-c", "kill -STOP $PPID; sleep 1; kill -CONT $PPID").Run())
	resumed := clock.Now()
	Eventually(t, "a step of the clock", func() bool { return clock.Now() > resumed })
	counted := clock.Now()
	if skipped := time.Since(began) - counted; skipped < time.Second/2 {
		t.Errorf("%v counted, and only %v did not", counted, skipped)
	}
}

func TestPollEndsAtItsLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ErrorContains(t, Poll(t.Context(), time.Second, func() bool { return false }), "timed out after 1s")
		if took := time.Since(began); took < time.Second || took > time.Second+clockStep+maxPollPause {
			t.Errorf("the wait took %v", took)
		}
	})
}

func TestPollEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(io.EOF)
	ErrorIs(t, Poll(ctx, WaitLimit, func() bool { return false }), io.EOF)
}
