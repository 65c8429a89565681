package router

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// A long run gets its next slice at once, unless the router has had other work.
func TestTickAfterSlice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := New(testConfig(nil))
		pauses := func(slicing bool, steps uint64) bool {
			r.ticks.stepsBegun.Add(steps)
			began := time.Now()
			r.ticks.scheduleTickLocked(&step.Effects{Slicing: slicing, TickAt: r.ticks.tickAt - 1})
			return (<-r.ticks.ticker.C).Sub(began) >= minTickDelay
		}
		for _, otherStep := range []bool{true, false} {
			for n := 1; n < 2*idleSlices; n++ {
				if got := pauses(true, 1); got != (n < idleSlices || n == 2*burstSlices-1) {
					t.Errorf("pause after slice %d: %v", n, got)
				}
			}
			if otherStep && !pauses(true, 2) || !otherStep && !pauses(false, 1) {
				t.Error("there is no pause after other work, or after the last slice")
			}
		}
	})
}

// Only a pause that may have ended the servers' sessions counts, and only for the given time.
func TestPausedWithin(t *testing.T) {
	r := New(testConfig(nil))
	if r.events.observe(&step.Event{Kind: step.EventPause, N: 100}); r.PausedWithin(time.Hour) {
		t.Error("a short pause counts")
	}
	r.events.observe(&step.Event{Kind: step.EventPause, N: r.cfg.Core.AwayMillis})
	if !r.PausedWithin(time.Hour) || r.PausedWithin(0) {
		t.Error("a long pause does not count, or counts forever")
	}
}

func TestShortPausesAreNoEvents(t *testing.T) {
	r := New(testConfig(nil))
	r.events.observe(&step.Event{Kind: step.EventPause, N: minReportedPauseMillis - 1})
	short := len(r.events.history.listContainerEvents())
	r.events.observe(&step.Event{Kind: step.EventPause, N: minReportedPauseMillis})
	if long := len(r.events.history.listContainerEvents()); short != 0 || long != 1 {
		t.Errorf("%d events after a short pause, and %d after a long one", short, long)
	}
}
