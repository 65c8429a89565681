package idlegc

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/distributedstorage/ds/internal/sys/cadence"
)

const (
	interval = 10 * time.Second
	// busyBytes is the least that a process allocates in an interval in which it counts as busy. An idle leader
	// allocates about 3 MiB.
	busyBytes = 8 << 20
	// releasesPerBurst is the number of idle intervals that end with a release. One is not enough: a sync.Pool
	// is emptied by two collections, and expired keys and tombstones are removed some time after the last write.
	releasesPerBurst = 5
)

// Run releases memory after each burst of allocations, until ctx is done.
func Run(ctx context.Context) {
	var s schedule
	allocated := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	for {
		select {
		case <-ctx.Done():
			return
		case <-cadence.After(interval):
		}
		if metrics.Read(allocated); s.endInterval(allocated[0].Value.Uint64()) {
			debug.FreeOSMemory()
		}
	}
}

// schedule decides when to release memory.
type schedule struct {
	allocated    uint64 // bytes since the process started
	releasesLeft int
}

// endInterval takes the total number of bytes allocated so far, and reports whether to release memory now.
func (s *schedule) endInterval(allocated uint64) bool {
	busy := allocated-s.allocated >= busyBytes
	s.allocated = allocated
	if busy {
		s.releasesLeft = releasesPerBurst
	}
	if busy || s.releasesLeft == 0 {
		return false
	}
	s.releasesLeft--
	return true
}
