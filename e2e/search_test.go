package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// awaitSearch checks that a deployment can run the indexer: a search finds a document that was written before it.
func awaitSearch(t *testing.T, db *redis.Client) {
	t.Helper()
	require.NoError(t, testbed.Retry(t.Context(), waitTimeout, "a search finds the document", func(ctx context.Context) error {
		err := db.Do(ctx, "FT.CREATE", "books", "PREFIX", 1, "book:", "SCHEMA", "title", "TEXT").Err()
		if err != nil && !strings.Contains(err.Error(), "Index already exists") {
			return err
		}
		if err := db.HSet(ctx, "book:1", "title", "Dune").Err(); err != nil {
			return err
		}
		reply, err := db.Do(ctx, "FT.SEARCH", "books", "dune").Result()
		if err == nil && !strings.Contains(fmt.Sprint(reply), "book:1") {
			t.Fatalf("the search gives %v", reply)
		}
		return err
	}))
}
