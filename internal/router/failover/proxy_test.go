package failover

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The error of withLeader names the cause that lasted, even if the deadline interrupts the last attempt.
func TestErrorAfterTheLeaderStopsReplying(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	errRefused := errors.New("refused")
	for _, c := range []struct {
		name       string
		hangsAfter time.Duration // until then, router 1 refuses every call
		nextLeader int
		want       error
	}{
		{"it refuses until the end", timeout, 1, errRefused},
		{"the last attempt is interrupted", timeout - 50*time.Millisecond, 1, errRefused},
		{"it hangs for most of the time", 100 * time.Millisecond, 1, context.DeadlineExceeded},
		{"another leader hangs", timeout - 100*time.Millisecond, 2, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r Router
			r.mu.leader = 1
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			err := r.withLeader(ctx, nil, func(ctx context.Context, leader int) error {
				if time.Since(began) < c.hangsAfter {
					return errRefused
				}
				if leader != c.nextLeader {
					r.mu.leader = c.nextLeader
					return errRefused
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if !errors.Is(err, c.want) {
				t.Errorf("%s: got %v, want %v", c.name, err, c.want)
			}
		})
	}
}
