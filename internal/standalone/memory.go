package standalone

import (
	"context"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/server/store/quota"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
)

// memoryPlan is the memory limit of the process in bytes. Its methods divide it.
type memoryPlan int64

const (
	// minServerMemory is the least --memory-limit of a server.
	minServerMemory = 32 << 20
	// Up to maxSmall, imported keys may get a larger share, because such a container was sized for a Redis.
	maxSmall memoryPlan = 256 << 20
	// Beside its keys, a busy store needs workingBytes. The process that writes a dump, and the program's
	// code, need dumpBytes.
	workingBytes, dumpBytes = 21 << 20, 17 << 20
	// Without spareBytes more, a dump under heavy writes makes the kernel page out the program's code.
	spareBytes = 4 << 20
	// codeBytes is the part of dumpBytes that the program's code takes. An automatic dump waits for the rest.
	codeBytes = 12 << 20
)

// poolBytes returns the memory that keys share with what the router borrows. It leaves room for the router's budgets,
// the working set, a dump, a health check and the garbage of a large commit. taken is what child processes and raised
// budgets need beyond that.
func (m memoryPlan) poolBytes(taken int64) int64 {
	const fixedBytes = 32 << 20
	return max(m.usualKeyBytes(), int64(min(m/64*29, m/32*17-fixedBytes))-taken)
}

// keyBytes returns the memory for keys, above which the servers refuse new ones. Below maxSmall it is less than
// poolBytes, because a thousand busy connections there exceed the router's total.
func (m memoryPlan) keyBytes(taken int64) int64 {
	return m.poolBytes(taken + int64(max(0, maxSmall-m)/32))
}

// loanMarginBytes returns the unused memory for keys that transactions leave free. A transaction of many keys can take a
// quarter more than it counts, and below maxSmall the buffers of a busy store leave no room for that. Once keys
// have taken the margin, the budgets for requests and the clients' caches leave it free instead.
func (m memoryPlan) loanMarginBytes() int64 { return int64(max(0, maxSmall-m) / 32 * 3) }

// archiverBytes returns the memory for the process that writes an archive, or follows it in a standby. It
// is what dsctl takes beside a store with its runtime, up to what that process usually needs.
func (m memoryPlan) archiverBytes() int64 { return int64(min(m/8, 96<<20)) }

// feedBytes limits the changes that wait for the archiver in the router. Beyond it, the archiver catches up by a scan.
func (m memoryPlan) feedBytes() int64 { return int64(m / 8) }

// usualKeyBytes returns the memory that keys get whatever else needs it.
func (m memoryPlan) usualKeyBytes() int64 { return max(int64(m/4), minServerMemory/2) }

// raisedKeyBytes replaces usualKeyBytes after an import of many keys. Other stores keep the difference for
// requests. It takes spareBytes only as far as the imported keys need them to grow by an eighth.
func (m memoryPlan) raisedKeyBytes(imported int64) int64 {
	withSpare := int64(m - workingBytes - dumpBytes - spareBytes)
	return min(m.maxRaisedBytes(), max(m.usualKeyBytes(), withSpare, imported+imported/8))
}

// maxRaisedBytes returns the upper bound of raisedKeyBytes.
func (m memoryPlan) maxRaisedBytes() int64 {
	return max(m.usualKeyBytes(), int64(min(min(m, maxSmall)*7/16, m-workingBytes-dumpBytes)))
}

// maxKeyBytes returns the most memory up to which a store accepts new keys.
func (m memoryPlan) maxKeyBytes() int64 { return max(m.keyBytes(0), m.maxRaisedBytes()) }

// importBytes returns the memory that imported keys may take. That includes the dump of a full store. A server
// opens a volume that exceeds its limit by a quarter, which leaves room for the last batch of writes.
func (m memoryPlan) importBytes() int64 {
	full := m.keyBytes(0) * 33 / 32
	if m.maxRaisedBytes() == m.usualKeyBytes() {
		return full
	}
	return max(full, m.maxRaisedBytes()*39/32)
}

// cacheBytes returns the server.Config.CacheBytes of each server. Keys displace the caches, so these do not
// grow with the share of the keys.
func (m memoryPlan) cacheBytes(servers int) int64 {
	limits := quota.New(nil, "", int64(m)/2/int64(servers), nil, nil)
	if limits.MaxCacheBytes() <= 0 {
		return -1
	}
	return limits.MaxCacheBytes()
}

// cacheRoom returns the memory that a live heap and other processes leave to all value caches, which are outside the
// heap. The heap may double before the next collection reports its size. A quarter of the limit remains for the
// program's code and for the kernel's socket buffers and dirty pages.
func (m memoryPlan) cacheRoom(live, neighbors int64) int64 {
	return max(0, int64(m/4*3)-2*live-neighbors)
}

// shrinkCaches makes the router's caches small where the keys, the archiver and a dump or another tool would not
// fit beside them.
func (m memoryPlan) shrinkCaches(r *router.Router, archiverBytes int64) {
	if m-memoryPlan(archiverBytes) < maxSmall/2 {
		r.LimitCaches(int64(m/512), int(m/64))
	}
}

// windowBytes limits the writes that an import has in progress.
func (m memoryPlan) windowBytes() int { return int(m / 128) }

// heapBytes returns the least limit with which the garbage collector does not run all the time.
func (m memoryPlan) heapBytes(live int64) int64 {
	return min(heaproom.CountNeededBytes(live, int64(m)), int64(m-dumpBytes))
}

// heapLimit returns the Go runtime's memory limit, given its usual value and the bytes that other processes may use.
// It rises while keys or requests fill the container: a fixed limit that allows for the most keys would let
// garbage take the memory of the value caches and of a dump. The others take the memory of those caches first,
// and then that of garbage, even if the collector must then run all the time.
func (m memoryPlan) heapLimit(usual, live, neighbors int64) int64 {
	needed := min(m.heapBytes(live), int64(m-codeBytes)-neighbors)
	ample := max(usual, needed+int64(m/16))
	return max(min(ample, int64(m/4*3)-neighbors), needed)
}

// liveHeap is the size of the process's heap after the latest garbage collection, and indexerMemory is what its
// indexer may use, or 0. Both are in bytes.
var liveHeap, indexerMemory atomic.Int64

// followLiveHeap updates liveHeap and the Go runtime's memory limit after each garbage collection, until ctx ends.
// It then calls changed.
func (m memoryPlan) followLiveHeap(ctx context.Context, countNeighborBytes func() int64, changed func()) {
	usual := debug.SetMemoryLimit(-1)
	setsLimit := usual != math.MaxInt64 && os.Getenv("GOMEMLIMIT") == ""
	for {
		collected := make(chan struct{})
		runtime.AddCleanup(new(*byte), func(c chan struct{}) { close(c) }, collected)
		select {
		case <-ctx.Done():
			return
		case <-collected:
		}
		liveHeap.Store(heaproom.MeasureLiveHeap())
		if setsLimit {
			debug.SetMemoryLimit(m.heapLimit(usual, liveHeap.Load(), countNeighborBytes()))
		}
		changed()
	}
}
