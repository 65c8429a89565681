package require

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"
)

// WaitLimit bounds every wait for an event that must happen. Only a failing test reaches it.
const WaitLimit = 2 * time.Minute

const (
	// clockStep is the real time after which a clock is due to move.
	clockStep = 10 * time.Millisecond
	// maxCredit is the most that one step counts. Timers are up to a millisecond late on an idle machine too.
	maxCredit = clockStep + time.Millisecond

	// The pause between two polls starts short, because many waits are.
	minPollPause, maxPollPause = 100 * time.Microsecond, 100 * time.Millisecond
	// pollPauseShare makes a pause this fraction of the wait so far, so that polls cost little in a long wait.
	pollPauseShare = 10
)

// Clock measures time limits. A timer moves it, and the time by which that timer is late does not count. So a
// Clock slows down while threads wait for a CPU, and stops while the machine is paused.
type Clock struct {
	counted atomic.Int64 // nanoseconds
	stopped atomic.Bool
}

// StartClock returns a Clock that runs until Stop.
func StartClock() *Clock {
	c := new(Clock)
	c.scheduleStep()
	return c
}

// Now returns the time that has counted since StartClock.
func (c *Clock) Now() time.Duration { return time.Duration(c.counted.Load()) }

// Stop ends the clock's timer.
func (c *Clock) Stop() { c.stopped.Store(true) }

func (c *Clock) scheduleStep() {
	began := time.Now()
	time.AfterFunc(clockStep, func() {
		if c.stopped.Load() {
			return
		}
		c.counted.Add(int64(min(time.Since(began), maxCredit)))
		c.scheduleStep()
	})
}

// Eventually polls holds on the caller's goroutine until it returns true. After WaitLimit it ends the test with
// "timed out waiting for" and the goal.
func Eventually(t testing.TB, goal string, holds func() bool) {
	t.Helper()
	err := Poll(context.Background(), WaitLimit, holds) // a cleanup may wait too, when t.Context has ended
	if err != nil {
		t.Fatalf("timed out waiting for %s", goal)
	}
}

// Poll calls holds until it returns true. It fails when ctx ends, or when limit has passed on a Clock. Tests
// call Eventually; Poll is for rigs that return errors.
func Poll(ctx context.Context, limit time.Duration, holds func() bool) error {
	clock, began := StartClock(), time.Now()
	defer clock.Stop()
	for !holds() {
		if clock.Now() > limit {
			return fmt.Errorf("timed out after %v", limit)
		}
		pause := min(max(time.Since(began)/pollPauseShare, minPollPause), maxPollPause)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
