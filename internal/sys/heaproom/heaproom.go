package heaproom

import "runtime/debug"

// An allocation is large from minBytes and 1/limitShare of the memory limit on.
const minBytes, limitShare = 4 << 20, 16

// Make returns all garbage to the system if an allocation of that many bytes is large.
func Make(bytes int) {
	if bytes >= minBytes && int64(bytes) >= debug.SetMemoryLimit(-1)/limitShare {
		debug.FreeOSMemory()
	}
}
