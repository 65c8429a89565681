package heaproom

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// The ceiling leaves 1/marginShare of the memory limit to the kernel and the program's code. Of a small limit it
	// leaves minMargin, or an eighth if that is less.
	marginShare, minMargin = 16, 16 << 20
	// Memory that stays above the ceiling is collected again once it has grown by 1/growthShare of what it left free,
	// and by at least minGrowth.
	growthShare, minGrowth = 4, 1 << 20
	// The copies of a value of the default --max-value take 1/burstShare of the limit.
	burstShare = 32 / burstCopies
	// tightReuseBytes is the longest buffer that is kept for reuse in a tight container.
	tightReuseBytes = 256 << 10
	// minProcessBytes is the least memory of an archiver or a tool. A health check takes less.
	minProcessBytes = 8 << 20
	// checkInterval is too short for a process to allocate its margin.
	checkInterval = 2 * time.Millisecond
	// recountInterval is the least time between the collections that HasRoom causes.
	recountInterval = time.Second
	// socketBytes is the kernel's memory for an open socket without buffers. A cgroup is charged for it, but its
	// statistics mix it with the file system's caches, which the kernel can reclaim.
	socketBytes = 2 << 10
)

// ceiling is the memory of a container at which a process stops its work until its garbage is gone. The Go runtime's
// limit is soft: once the collector has taken half of the CPU time, the heap may grow freely.
type ceiling struct {
	whole            hostfs.MemoryLimit
	limit            int64        // the bytes of that which are not for files
	measure          func() int64 // this process
	measureNeighbors func() int64 // nil if the limit is only for this process
	collect          func()
	origin           time.Time
	nextCheck        atomic.Int64 // a time.Duration since origin
	neighbors        atomic.Int64 // bytes
	sockets          atomic.Int64 // their number
	isTight          atomic.Bool  // see IsTight

	mu struct {
		sync.Mutex
		live int64 // bytes that the latest collection has left, while the memory is above the ceiling

		recountedAt time.Time // by HasRoom

		measuresNeighbors bool
		neighborsAt       time.Time
	}
}

var processCeiling atomic.Pointer[ceiling]

// SetLimit gives Enforce and the tools in the container the memory limit, of which fileBytes are
// for the data on a tmpfs.
func SetLimit(limit hostfs.MemoryLimit, fileBytes int64) {
	c := &ceiling{whole: limit, limit: limit.Bytes - fileBytes, measure: measureProcess, collect: debug.FreeOSMemory, origin: time.Now()}
	if limit.IsOfContainer() {
		c.measureNeighbors = func() int64 { return measureNeighbors(fileBytes) }
	}
	processCeiling.Store(c)
	if limit.Source != hostfs.FromMachine {
		hostfs.PublishMemoryLimit(limit.Bytes)
	}
}

// Limit returns the limit that SetLimit has got, or else the one that applies without a setting.
func Limit() hostfs.MemoryLimit {
	if c := processCeiling.Load(); c != nil {
		return c.whole
	}
	return hostfs.FindMemoryLimit(0)
}

// Enforce waits for a garbage collection if the container is close to its limit. Call it often where work is accepted,
// if possible with no lock held.
func Enforce() {
	if c := processCeiling.Load(); c != nil && c.isDue() {
		c.enforce()
	}
}

// IsTight reports whether the copies of a long value would not fit below the ceiling, as of the latest Enforce. They
// arrive too fast for anything to give way then.
func IsTight() bool {
	c := processCeiling.Load()
	return c != nil && c.isTight.Load()
}

// LimitReuse returns the size up to which a buffer may be kept for reuse, given the usual one. A busy store has a dozen
// such buffers, which together take as much as the copies of a long value in a small container. It needs that memory
// only beside another process. Alone, it would merely make more garbage.
func LimitReuse(usualBytes int) int {
	if IsTight() && CountNeighborBytes() >= minProcessBytes {
		return min(usualBytes, tightReuseBytes)
	}
	return usualBytes
}

// SetSockets records how many connections this process has open.
func SetSockets(count int64) {
	if c := processCeiling.Load(); c != nil {
		c.sockets.Store(count)
	}
}

// MeasureContainer returns the memory of the container now, or false if the limit is not that of a container.
func MeasureContainer() (hostfs.ContainerMemory, bool) {
	memory, isLimited := hostfs.ReadContainerMemory(Limit())
	if c := processCeiling.Load(); c != nil && isLimited {
		memory.Free -= c.countSocketBytes()
	}
	return memory, isLimited
}

// HasRoom reports whether the live heap can grow by that many bytes below the ceiling, beside the sockets and the other
// processes. It may wait for a garbage collection.
func HasRoom(growth int64) bool {
	c := processCeiling.Load()
	if c == nil || c.hasRoom(growth) {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.mu.recountedAt) >= recountInterval { // the latest collection may have seen work that has ended
		runtime.GC()
		c.mu.recountedAt = time.Now()
	}
	return c.hasRoom(growth)
}

// hasRoom is HasRoom as of the latest garbage collection.
func (c *ceiling) hasRoom(growth int64) bool {
	return CountNeededBytes(MeasureLiveHeap()+growth, c.limit)+c.countOutsideBytes() <= c.countUsableBytes()
}

func (c *ceiling) countSocketBytes() int64 { return c.sockets.Load() * socketBytes }

// countOutsideBytes returns the container's memory that no garbage collection of this process frees.
func (c *ceiling) countOutsideBytes() int64 { return c.neighbors.Load() + c.countSocketBytes() }

// MeasureLiveHeap returns the bytes that the latest garbage collection has left.
func MeasureLiveHeap() int64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return int64(live[0].Value.Uint64())
}

// CountNeededBytes returns the least memory in which the garbage collector does not run all the time, for a live heap
// in a process with that limit. It allows for the runtime's own memory, fragmentation and some garbage.
func CountNeededBytes(live, limit int64) int64 {
	const runtimeBytes = 7 << 20
	return live + live/16 + runtimeBytes + limit/32
}

func (c *ceiling) countUsableBytes() int64 {
	return c.limit - min(max(minMargin, c.limit/marginShare), c.limit/8)
}

func (c *ceiling) isDue() bool { return time.Since(c.origin) >= time.Duration(c.nextCheck.Load()) }

func (c *ceiling) enforce() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshNeighborsLocked()
	c.collectIfNeededLocked()
	c.isTight.Store(!c.hasRoom(c.limit / burstShare))
	c.nextCheck.Store(int64(time.Since(c.origin) + checkInterval))
}

func (c *ceiling) collectIfNeededLocked() {
	outside := c.countOutsideBytes()
	switch used := c.measure() + outside; {
	case used <= c.countUsableBytes():
		c.mu.live = 0
	case used > c.mu.live+max(minGrowth, (c.limit-c.mu.live)/growthShare):
		c.collect()
		c.mu.live = c.measure() + outside
	}
}
