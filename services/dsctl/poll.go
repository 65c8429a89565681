package main

import (
	"context"
	"time"
)

// poll calls done immediately and then at each interval. It returns nil once done returns true, or the
// context's error.
func poll(ctx context.Context, interval time.Duration, done func() bool) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
