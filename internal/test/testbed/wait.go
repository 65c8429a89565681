package testbed

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

// WaitTimeout bounds waits for events that must happen, but for which the store guarantees no time limit.
const WaitTimeout = require.WaitLimit

// attemptTimeout ends a poll that hangs, as on a paused process, so that the next one can succeed.
const attemptTimeout = 5 * time.Second

// Until is [require.Poll] for a condition that asks a store. Its error includes the last state that poll
// returned.
func Until(ctx context.Context, limit time.Duration, goal string, poll func(context.Context) (done bool, state string)) error {
	var state string
	err := require.Poll(ctx, limit, func() (done bool) {
		attempt, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		done, state = poll(attempt)
		return done
	})
	if err != nil {
		return fmt.Errorf("%w waiting until %s; last state: %s", err, goal, state)
	}
	return nil
}

// Retry is like Until, for an attempt that is done when it returns no error.
func Retry(ctx context.Context, limit time.Duration, goal string, attempt func(context.Context) error) error {
	return Until(ctx, limit, goal, func(ctx context.Context) (bool, string) {
		err := attempt(ctx)
		return err == nil, fmt.Sprint(err)
	})
}

// WaitConverged waits until the store has verified, no earlier than since, that no hints are pending and
// all replicas are equal.
func WaitConverged(ctx context.Context, client *redis.Client, since time.Time, limit time.Duration) error {
	return Until(ctx, limit, "the store converges", func(ctx context.Context) (bool, string) {
		c, err := QueryConverged(ctx, client)
		if err != nil {
			return false, err.Error()
		}
		return c.Converged && c.ProvedAt >= since.UnixMilli(), fmt.Sprintf("%+v", c)
	})
}

// WaitRebalanced waits until at most left replicas remain to be moved.
func WaitRebalanced(ctx context.Context, client *redis.Client, left int64, limit time.Duration) error {
	return Until(ctx, limit, fmt.Sprintf("all but %d replicas have moved", left), func(ctx context.Context) (bool, string) {
		size, err := Resize(ctx, client, "")
		return err == nil && size.Left <= left, fmt.Sprintf("%+v, %v", size, err)
	})
}

// WaitForStates waits until DS SERVERS shows each server of want in the given state. It ignores other
// servers.
func WaitForStates(ctx context.Context, client *redis.Client, want map[int]string, limit time.Duration) error {
	return Until(ctx, limit, fmt.Sprintf("servers are %v", want), func(ctx context.Context) (bool, string) {
		servers, err := QueryServers(ctx, client)
		if err != nil {
			return false, err.Error()
		}
		found := 0
		for _, s := range servers {
			if state, ok := want[s.Number]; ok && state == s.State {
				found++
			}
		}
		return found == len(want), fmt.Sprintf("%+v", servers)
	})
}

// WaitInSync waits until all servers are in sync.
func WaitInSync(ctx context.Context, client *redis.Client, servers int, limit time.Duration) error {
	want := map[int]string{}
	for i := range servers {
		want[i] = "in-sync"
	}
	return WaitForStates(ctx, client, want, limit)
}
