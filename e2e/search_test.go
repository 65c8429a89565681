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

// fillSearchMemory adds vectors to an index until the status warns that its memory is nearly full.
func fillSearchMemory(t *testing.T, db *redis.Client) {
	const dimensions, batch = 1024, 50
	ctx := t.Context()
	require.NoError(t, db.Do(ctx, "FT.CREATE", "vectors", "PREFIX", 1, "vector:", "SCHEMA",
		"v", "VECTOR", "FLAT", 6, "TYPE", "FLOAT32", "DIM", dimensions, "DISTANCE_METRIC", "L2").Err())
	vector := strings.Repeat("\x00\x00\x80\x3f", dimensions)
	written := 0
	require.NoError(t, testbed.Retry(ctx, maxPressureWait, "the memory for search is nearly full", func(ctx context.Context) error {
		pipe := db.Pipeline()
		for range batch {
			pipe.HSet(ctx, fmt.Sprint("vector:", written), "v", vector)
			written++
		}
		require.Success(t)(pipe.Exec(ctx))
		if !strings.Contains(db.Info(ctx, "report").Val(), "The memory for search is nearly full") {
			return fmt.Errorf("%d vectors leave room", written)
		}
		return nil
	}))
	t.Log(db.Info(ctx, "search").Val())
}
