package e2e

import (
	"context"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// awaitWork repeats attempt until it succeeds, and fails once its progress has not grown for waitTimeout. The time
// of the whole work depends on the container's share of the CPU, which the test's clock does not measure.
func awaitWork(t *testing.T, goal string, attempt func(context.Context) (progress int64, err error)) {
	t.Helper()
	var reached int64
	for isDone := false; !isDone; {
		require.NoError(t, testbed.Retry(t.Context(), waitTimeout, goal, func(ctx context.Context) error {
			progress, err := attempt(ctx)
			isDone = err == nil
			if progress <= reached {
				return err
			}
			reached = progress
			return nil
		}))
	}
}
