package heaproom

import "runtime/debug"

// An allocation is large from minBytes and 1/limitShare of the memory limit on.
const minBytes, limitShare = 4 << 20, 16

// From mediumBytes on, allocations can fill the ceiling's margin between two steps of the core.
const mediumBytes = 64 << 10

// Make returns all garbage to the system if an allocation of that many bytes is large. For a medium one, it does so
// only close to the limit.
func Make(bytes int) {
	switch {
	case bytes >= minBytes && int64(bytes) >= debug.SetMemoryLimit(-1)/limitShare:
		debug.FreeOSMemory()
	case bytes >= mediumBytes:
		Enforce()
	}
}
