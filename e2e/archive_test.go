package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// awaitRestorePoint waits until the store's archive has all writes so far, and returns its status.
func awaitRestorePoint(t *testing.T, db *redis.Client) (status health.ArchiveStatus) {
	t.Helper()
	now := time.Now().UnixMilli()
	awaitWork(t, "the archive is current", func(ctx context.Context) (baseSegments int64, err error) {
		text, err := db.Do(ctx, "DS", "ARCHIVE", "STATUS").Text()
		if err == nil && (json.Unmarshal([]byte(text), &status) != nil || status.Newest <= now) {
			err = errors.New(text)
		}
		if status.Newest == 0 { // the first base is incomplete
			baseSegments = status.Segment
		}
		return baseSegments, err
	})
	return status
}
