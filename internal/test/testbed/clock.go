package testbed

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// ClockPoll is the interval at which time limits are checked.
const ClockPoll = 50 * time.Millisecond

var processClock = sync.OnceValue(require.StartClock)

// Now reads a [require.Clock] that runs for as long as this process.
func Now() time.Duration { return processClock().Now() }

// WithTimeout is like context.WithTimeout, on the clock of Now. The context has no deadline; its cause tells
// whether it has timed out.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		for end := Now() + limit; load.Sleep(ctx, ClockPoll); {
			if Now() > end {
				cancel(fmt.Errorf("timed out after %v", limit))
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
