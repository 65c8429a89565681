package archive

import (
	"math/bits"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// budget holds the sizes of the buffers of a Point and of a segmentWriter.
type budget struct {
	batchBytes     int // of an image's records in memory
	indexEntries   int // of one sorted file
	pageCacheBytes int
	prefetchBytes  int64 // of one of the parallel downloads

	writerBatchBytes  int // of a segment's records in memory
	writerWindowBytes int // of zstd, which needs a power of two and allocates twice as much
}

// readBudget derives the budget from GOMEMLIMIT and the container's memory limit. It takes a small share,
// because the container may also run a router or a whole store.
var readBudget = sync.OnceValue(func() budget {
	limit := uint64(debug.SetMemoryLimit(-1))
	container, err := memlimit.FromCgroup()
	if err == nil {
		limit = min(limit, container)
	}
	return computeBudget(limit)
})

// computeBudget returns the budget for a memory limit in bytes.
func computeBudget(limit uint64) budget {
	const least, most = 64 << 20, 1 << 30
	const storeBytes = 48 << 20 // of a full store in the least container
	memory := int(min(max(limit, least), most))
	return budget{
		batchBytes:     min((memory-storeBytes)/32, 8<<20),
		indexEntries:   memory / (8 << 10),
		pageCacheBytes: min(memory/32, 8<<20),
		prefetchBytes:  int64(memory / 32 / parallelDownloads),

		writerBatchBytes:  min((memory-storeBytes)/32, 24<<20),
		writerWindowBytes: min(1<<bits.Len(uint(memory))/256, windowBytes),
	}
}
