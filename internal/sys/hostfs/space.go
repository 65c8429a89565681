package hostfs

import (
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ComputeReserve returns the free bytes below which a disk takes no new records, because freeing space needs space
// itself. That is 128 MiB, or a sixteenth of a small disk.
func ComputeReserve(u vfs.DiskUsage) int64 { return int64(min(128<<20, u.TotalBytes/16)) }

var borrowed sync.Map

// Borrowed returns the counter of the bytes that this process uses on a disk, and gives up when data needs them. diskID
// is a result of IdentifyDisk.
func Borrowed(diskID uint64) *atomic.Int64 {
	counter, _ := borrowed.LoadOrStore(diskID, new(atomic.Int64))
	return counter.(*atomic.Int64)
}
