package router

import (
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
)

// A long run gets its next slice at once, unless the router has had other work.
func TestTickAfterSlice(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	synctest.Test(t, func(t *testing.T) {
		r := New(testConfig(nil))
		for n, c := range []struct {
			slicing bool
			steps   uint64
			pause   bool
		}{{true, 1, false}, {true, 2, true}, {true, 1, false}, {false, 1, true}} {
			r.stepsBegun.Add(c.steps)
			began := time.Now()
			r.scheduleTickLocked(&step.Effects{Slicing: c.slicing, TickAt: int64(-1 - n)})
			if waited := (<-r.ticker.C).Sub(began); waited >= minTickDelay != c.pause {
				t.Errorf("%+v: the tick came after %v", c, waited)
			}
		}
	})
}

// Only a pause that may have ended the servers' sessions counts, and only for the given time.
func TestPausedWithin(t *testing.T) {
	r := New(testConfig(nil))
	if r.observe(&step.Event{Kind: step.EventPause, N: 100}); r.PausedWithin(time.Hour) {
		t.Error("a short pause counts")
	}
	r.observe(&step.Event{Kind: step.EventPause, N: r.cfg.Core.AwayMillis})
	if !r.PausedWithin(time.Hour) || r.PausedWithin(0) {
		t.Error("a long pause does not count, or counts forever")
	}
}
