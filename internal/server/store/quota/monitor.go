package quota

import (
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

const (
	// Disk usage is polled every pollInterval. It is also polled once 1/pollDivisor of the free space above
	// the reserve has been written, since other processes may be writing too.
	pollInterval = 250 * time.Millisecond
	pollDivisor  = 16
	// warnThreshold is the usage, in thousandths of a limit, from which a warning is logged.
	warnThreshold = 900
	// rearmThreshold is the usage below which a warning ends.
	rearmThreshold = warnThreshold - warnThreshold/20
)

// Monitor tracks the memory used by keys and the free disk space. Writes are refused before either runs
// out, and accepted again once there is capacity. Otherwise a full disk would make the log unusable, and a
// process short of memory would be killed at every start.
type Monitor struct {
	fs       vfs.FS
	dir      string
	logf     func(format string, args ...any)
	polledAt time.Time
	written  int64 // bytes written since polledAt
	reserve  int64
	free     int64 // free disk space in bytes; math.MaxInt64 if unknown
	total    int64 // disk size in bytes; math.MaxInt64 if unknown

	disk, memory   gauge
	tombstoneLimit int64 // key memory up to which tombstones for absent keys are accepted
	openLimit      int64 // key memory up to which a volume can be opened
	shared         int64 // memory shared by keys and the value cache, including uncollected garbage
	maxCache       int64 // the part of shared that the value cache may use when there are no keys
	host           hostMemory
	share          Share // nil if the volume has the process to itself
	cacheRoom      int64 // the latest Room.Cache
	maxKeys        int64 // upper bound of memory.limit

	peak       int64 // peak key memory since memory was last returned to the OS
	releasedAt time.Time
}

// Room is the memory that the rest of a process leaves to a volume at the moment, in bytes. It can only lower the
// volume's own limits. Keys that exceed it stay, and can be opened.
type Room struct{ Keys, Cache int64 }

// Share reports the memory of a volume's keys to its process, and returns the volume's room. It must not block.
type Share func(keyBytes int64) Room

// New returns a Monitor for a volume. Half of memory is for keys. The rest is for requests in flight,
// uncollected garbage, and the value cache. share may be nil.
func New(fs vfs.FS, dir string, memory int64, share Share, logf func(format string, args ...any)) Monitor {
	half, part := memory/2, memory/16
	shared := min(memory-5*part, memory-3*part-minWorkingMemory)
	values := shared
	if memory == math.MaxInt64 {
		values = defaultCacheBytes
	}
	return Monitor{
		fs: fs, dir: dir, logf: logf, free: math.MaxInt64, total: math.MaxInt64, tombstoneLimit: half + part, openLimit: half + 2*part,
		shared: shared, maxCache: values, share: share, cacheRoom: math.MaxInt64, maxKeys: half,
		memory: gauge{limit: half, slack: half / 32, resource: "key memory", remedy: "delete keys, or raise --memory-limit"},
		disk:   gauge{resource: "disk space", remedy: "free disk space or inodes, or use a larger disk"},
	}
}

const (
	// minWorkingMemory is the minimum left for requests, responses and the process itself, in bytes.
	minWorkingMemory = 32 << 20
	// defaultCacheBytes limits the value cache if the process has no memory limit.
	defaultCacheBytes = 64 << 20
)

// MaxCacheBytes returns the most memory that the value cache may ever use.
func (r *Monitor) MaxCacheBytes() int64 { return r.maxCache }

// CacheBytes returns the memory that the value cache may use now. Keys count 1.5 times, to allow for
// uncollected garbage.
func (r *Monitor) CacheBytes() int64 {
	return max(0, min(r.maxCache, r.shared-r.memory.used-r.memory.used/2, r.host.limit, r.cacheRoom))
}

const (
	// Deltas may have 1/deltaKeyShare of the most memory for keys, and 1/deltaRoomShare of what the keys leave.
	deltaKeyShare, deltaRoomShare = 16, 8
	// maxDeltaBytes also applies without a memory limit.
	maxDeltaBytes = 256 << 20
)

// DeltaBytes returns the memory up to which a volume may add deltas. It falls to 0 as the keys reach their limit.
func (r *Monitor) DeltaBytes() int64 {
	return max(0, min(maxDeltaBytes, r.maxKeys/deltaKeyShare, (r.memory.limit-r.memory.used)/deltaRoomShare))
}

const (
	// minReleaseBytes is how far key memory must fall below its peak before memory is returned to the OS.
	// That takes a forced garbage collection, which would not happen by itself while nothing is written.
	minReleaseBytes = 4 << 20
	// releaseInterval rate limits this. With constant expiry, new keys reuse the freed memory anyway.
	releaseInterval = 20 * time.Second
)

// maybeReleaseMemory returns memory to the OS after many keys were removed.
func (r *Monitor) maybeReleaseMemory(keys int64) {
	r.peak = max(r.peak, keys)
	if r.peak-keys < max(minReleaseBytes, r.peak/2) || time.Since(r.releasedAt) < releaseInterval {
		return
	}
	r.peak, r.releasedAt = keys, time.Now()
	go debug.FreeOSMemory()
}

// OpenLimit returns the maximum key memory with which a volume can be opened.
func (r *Monitor) OpenLimit() int64 { return r.openLimit }

// Update records the memory used by keys and by cached values. Call it before writing bytes to the disk.
func (r *Monitor) Update(bytes, keys, values int64) {
	r.maybeReleaseMemory(keys)
	r.host.poll(values)
	if r.share != nil {
		room := r.share(keys)
		r.memory.limit = min(r.maxKeys, room.Keys)
		r.cacheRoom = room.Cache
	}
	r.setUsage(&r.memory, keys)
	r.written += bytes
	if r.written > max(0, r.free-r.reserve)/pollDivisor || time.Since(r.polledAt) >= pollInterval {
		r.PollDisk()
	}
}

// PollDisk measures the free disk space now.
func (r *Monitor) PollDisk() {
	r.polledAt, r.written = time.Now(), 0
	u, err := r.fs.GetDiskUsage(r.dir)
	if err != nil { // not every file system reports usage
		r.reserve, r.free = 0, math.MaxInt64
		return
	}
	r.reserve, r.free = hostfs.ComputeReserve(u), int64(u.AvailBytes)
	r.total = int64(u.TotalBytes)
	r.disk.limit, r.disk.slack = r.total-r.reserve, r.reserve/8
	r.setUsage(&r.disk, r.total-r.free)
}

// DiskPressure says how close a disk is to full.
type DiskPressure int

// The levels of disk pressure. Each triggers more aggressive compaction.
const (
	Ample    DiskPressure = iota
	Scarce                // new records will soon be refused
	Short                 // new records are refused
	Critical              // half of the reserve is used too
)

// DiskPressure returns the current level of disk pressure.
func (r *Monitor) DiskPressure() DiskPressure {
	switch {
	case r.free < r.reserve/2:
		return Critical
	case r.disk.exceeded:
		return Short
	case r.free/2 < r.reserve:
		return Scarce
	}
	return Ample
}

// DiskNearWarning reports whether the disk's usage is so high that a warning is logged, or would stay.
func (r *Monitor) DiskNearWarning() bool { return r.disk.thousandths() >= rearmThreshold }

// Free returns the free disk space in bytes.
func (r *Monitor) Free() int64 { return r.free }

// ComputeDiskRoom returns the size up to which files of the given bytes may grow.
func (r *Monitor) ComputeDiskRoom(bytes int64) int64 {
	if r.free == math.MaxInt64 {
		return r.free
	}
	return max(0, bytes+r.free-r.reserve)
}

// DiskReserve returns the free bytes below which new records are refused, or 0 if the disk's size is unknown.
func (r *Monitor) DiskReserve() int64 { return r.reserve }

// DiskSize returns the bytes of the whole disk, or math.MaxInt64 if they are unknown.
func (r *Monitor) DiskSize() int64 { return r.total }

// MemoryLimit returns the bytes of key memory from which new records are refused.
func (r *Monitor) MemoryLimit() int64 { return r.memory.limit }

// SetDiskFull records that the disk is full, until the next poll.
func (r *Monitor) SetDiskFull() { r.free = 0 }

// Accepts returns which writes the limits allow.
func (r *Monitor) Accepts() wire.Capacity {
	if r.disk.exceeded || r.memory.exceeded {
		return wire.CapacityLow
	}
	return wire.CapacityAvailable
}

// Capacity returns Accepts together with the current usage.
func (r *Monitor) Capacity() replica.Capacity {
	return replica.Capacity{Accepts: r.Accepts(), Memory: r.memory.thousandths(), Disk: r.disk.thousandths(), Space: wire.Space{
		Keys: uint64(r.memory.used), Memory: uint64(max(0, r.memory.limit-r.memory.used)), Disk: uint64(max(0, r.free-r.reserve)),
	}}
}

// AcceptsNewKey reports whether there is memory for the tombstone of an absent key, which other replicas
// may hold.
func (r *Monitor) AcceptsNewKey() bool { return r.memory.used < r.tombstoneLimit }

// gauge is the usage of one limited resource, in bytes.
type gauge struct {
	used, limit      int64
	slack            int64 // hysteresis: how far below the limit usage must fall to accept records again
	exceeded         bool  // new records are refused
	warned           bool  // the warning has been logged
	resource, remedy string
}

// setUsage updates a gauge and logs state changes.
func (r *Monitor) setUsage(g *gauge, used int64) {
	g.used = used
	switch over := g.used >= g.limit; {
	case over && !g.exceeded:
		g.exceeded, g.warned = true, true
		r.logf("volume %s: %s: new records are refused, and stay pending replication until space is freed; %s", r.dir, g, g.remedy)
	case g.exceeded && used < g.limit-g.slack:
		g.exceeded = false
		r.logf("volume %s: accepting new records again: %s", r.dir, g)
	case !g.warned && g.thousandths() >= warnThreshold:
		g.warned = true
		r.logf("volume %s: %s: new records will soon be refused; %s", r.dir, g, g.remedy)
	case g.warned && !g.exceeded && g.thousandths() < rearmThreshold:
		g.warned = false
	}
}

// String formats the gauge for the log. Usage may exceed the limit, because other processes write to the
// disk too.
func (g *gauge) String() string {
	return fmt.Sprintf("%d MiB of %s used, limit %d MiB", g.used>>20, g.resource, g.limit>>20)
}

func (g *gauge) thousandths() uint16 {
	if g.limit <= 0 {
		return 0
	}
	return uint16(min(float64(g.used)/float64(g.limit)*1000, 1<<16-1))
}
