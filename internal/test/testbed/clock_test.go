package testbed

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"
)

func TestStarvedTimeDoesNotCount(t *testing.T) {
	for _, c := range []struct{ elapsed, starved, want time.Duration }{
		{clockStep, 0, clockStep},
		{clockStep, clockStep / 2, clockStep / 2},
		{clockStep, 3 * clockStep, minCredit},
		{10 * time.Second, 0, maxCredit}, // the whole machine was paused
	} {
		if got := creditTime(c.elapsed, c.starved); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestRetryTimesOut(t *testing.T) {
	err := Retry(t.Context(), time.Millisecond, "it works", func(context.Context) error { return io.EOF })
	if want := "timed out after 1ms waiting until it works; last state: EOF"; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
