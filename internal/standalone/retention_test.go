package standalone

import (
	"context"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/test/require"
)

// No budget counts the lists that the store keeps for its next batch. If they kept the size of the largest transaction,
// later load would get a full container killed.
func TestLargeTransactionLeavesNoMemoryBehind(t *testing.T) {
	const keys, smallBatch = 80_000, 500
	const maxGrowthBytes = 8 << 20 // the journal's memtables, and a few buffers of up to 1 MiB
	settings := sampleVolume{t, t.TempDir()}.parse()
	settings.Clients, settings.Ops = "127.0.0.1:0", "127.0.0.1:0"
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.NoError(t, Run(ctx, settings, zap.NewNop(), func(ctx context.Context, s *Store) error {
		defer cancel()
		client := redis.NewClient(&redis.Options{Addr: s.ClientsAddr(), ReadTimeout: -1})
		defer client.Close()
		require.NoError(t, writeInBatches(ctx, client, keys, smallBatch))
		limit := measureKeptBytes() + maxGrowthBytes
		for _, batchKeys := range []int{keys / 8, keys, smallBatch} {
			require.NoError(t, writeInBatches(ctx, client, keys, batchKeys))
		}
		require.Eventually(t, "the heap to shrink", func() bool { // the pools are trimmed with a delay
			return measureKeptBytes() <= limit
		})
		return nil
	}))
}

func writeInBatches(ctx context.Context, client *redis.Client, keys, batchKeys int) error {
	var words []any
	for i := range keys {
		words = append(words, strconv.Itoa(i), "value")
	}
	for batch := range slices.Chunk(words, 2*batchKeys) {
		if err := client.MSet(ctx, batch...).Err(); err != nil {
			return err
		}
	}
	return nil
}

func measureKeptBytes() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool outlives one collection
	return heaproom.MeasureLiveHeap()
}
