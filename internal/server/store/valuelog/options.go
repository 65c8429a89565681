package valuelog

import (
	"cmp"
	"crypto/rand"
	"io"
	"math"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/delta"
	"github.com/distributedstorage/ds/internal/server/store/quota"
)

// Options configures Open. The zero value is valid.
type Options struct {
	// FS is the file system; nil is the operating system's.
	FS vfs.FS
	// Memory is the process's memory limit in bytes, half of which is for keys. Beyond that, only deletes
	// and records that replace longer ones are accepted. Open fails if the keys need far more. Default: no
	// limit.
	Memory int64
	// CacheBytes limits the off-heap value cache, which shrinks when keys need the memory. A negative value
	// disables the cache. Default: the part of Memory that keys leave free, or 64 MiB if Memory is
	// unlimited.
	CacheBytes int64
	// Share, if set, lowers the limits of keys and of the value cache to what the rest of the process leaves.
	Share quota.Share
	// SegmentSize is the minimum size of a segment file, in bytes. Default: 4 MiB, or less on a disk below
	// 4 GiB.
	SegmentSize int64
	// MinEditBytes is the length of the shortest whole value that is compared with the stored one. Default:
	// delta.MinValue.
	MinEditBytes int
	// Logf receives messages for the operator. It is called concurrently, and repeatedly while a fault
	// lasts. Default: discard.
	Logf func(format string, args ...any)
	// OnProgress, if set, is called during recovery with the partition whose keys are being loaded.
	OnProgress func(kv.Partition)
	// Synchronous runs background work inside the call that triggers it, which makes the files a
	// deterministic function of the calls.
	Synchronous bool
	// Random generates the store ID of a new volume. Default: crypto/rand.
	Random io.Reader
}

func (o Options) withDefaults() Options {
	if o.FS == nil {
		o.FS = vfs.Default
	}
	o.Memory = cmp.Or(o.Memory, math.MaxInt64)
	o.MinEditBytes = cmp.Or(o.MinEditBytes, delta.MinValue)
	if o.Logf == nil {
		o.Logf = func(string, ...any) {}
	}
	if o.OnProgress == nil {
		o.OnProgress = func(kv.Partition) {}
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return o
}
