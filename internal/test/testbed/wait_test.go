package testbed

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"
)

func TestRetryTimesOut(t *testing.T) {
	err := Retry(t.Context(), time.Millisecond, "it works", func(context.Context) error { return io.EOF })
	if want := "timed out after 1ms waiting until it works; last state: EOF"; fmt.Sprint(err) != want {
		t.Errorf("got %v, want %s", err, want)
	}
}
