package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// awaitRestorePoint waits until the store's archive has all writes so far, and returns its status.
func awaitRestorePoint(t *testing.T, db *redis.Client) (status health.ArchiveStatus) {
	t.Helper()
	now := time.Now().UnixMilli()
	require.NoError(t, testbed.Retry(t.Context(), waitTimeout, "the archive is current", func(ctx context.Context) error {
		text, err := db.Do(ctx, "DS", "ARCHIVE", "STATUS").Text()
		if err == nil && (json.Unmarshal([]byte(text), &status) != nil || status.Newest <= now) {
			return errors.New(text)
		}
		return err
	}))
	return status
}
