package hostfs

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ComputeReserve returns the free bytes below which a disk takes no new records, because freeing space needs space
// itself. That is 128 MiB, or a sixteenth of a small disk.
func ComputeReserve(u vfs.DiskUsage) int64 { return int64(min(128<<20, u.TotalBytes/16)) }

// Inodes counts the files that a disk can hold. It is zero if the disk has no known limit.
type Inodes struct{ Free, Total int64 }

// minFreeInodes allows for the files that a store creates and removes all the time.
const minFreeInodes = 5

// IsExhausted reports whether the disk counts as full, however many bytes are free.
func (n Inodes) IsExhausted() bool { return n.Total > 0 && n.Free < minFreeInodes }

// ComputeReserve returns the inodes that an archive leaves to the store: 2,000, or a fifth of a small disk's.
func (n Inodes) ComputeReserve() int64 { return min(2000, n.Total/5) }

var borrowed sync.Map

// Borrowed returns the counter of the bytes that this process uses on a disk, and gives up when data needs them. diskID
// is a result of IdentifyDisk.
func Borrowed(diskID uint64) *atomic.Int64 {
	counter, _ := borrowed.LoadOrStore(diskID, new(atomic.Int64))
	return counter.(*atomic.Int64)
}
