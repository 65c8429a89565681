package standalone

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestIndexerFitsBesideTheStore adds up the heap's limit, the value caches, a full indexer and a dump, for live heaps
// up to the most keys and a busy router.
func TestIndexerFitsBesideTheStore(t *testing.T) {
	for _, m := range []memoryPlan{256 << 20, 512 << 20, 1 << 30, 16 << 30} {
		usual, indexer := int64(m)/100*55, int64(m/4)
		for live := int64(0); live <= m.maxKeyBytes()+workingBytes; live += int64(m / 256) {
			heap := m.heapLimit(usual, live, indexer)
			used := max(heap, min(heap, 2*live)+m.cacheRoom(live, indexer)) + indexer + dumpBytes + spareBytes
			if heap <= live || used > int64(m) {
				t.Fatalf("%d MiB with a live heap of %d MiB: the heap's limit is %d MiB, and %d MiB are used", m>>20, live>>20, heap>>20, used>>20)
			}
		}
		require.Equal(t, m.heapLimit(usual, int64(m), indexer)+indexer < int64(m), true)
		require.Equal(t, m.heapLimit(usual, 0, 0), usual)
		require.Equal(t, m.cacheRoom(0, 0)-m.cacheRoom(0, indexer), indexer)
	}
}
