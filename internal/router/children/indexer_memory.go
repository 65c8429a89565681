package children

import (
	"math"
	"os"
	"runtime/debug"
)

// WatchMemory calls changed with the bytes that the indexer may use: before its process starts, and with 0
// once none is needed. The first call is made at once. changed must not block.
func (x *Indexer) WatchMemory(changed func(bytes int64)) (stop func()) {
	return x.Watch(func(needed bool) {
		if needed {
			changed(x.memory)
		} else {
			changed(0)
		}
	})
}

// ShareHeapLimit takes the indexer's memory from the Go runtime's memory limit, so that garbage leaves it free. It
// does nothing if the process has no limit, or the operator has set GOMEMLIMIT. Call it once in a process.
func (x *Indexer) ShareHeapLimit() {
	usual := debug.SetMemoryLimit(-1)
	if usual == math.MaxInt64 || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	x.WatchMemory(func(bytes int64) { debug.SetMemoryLimit(max(usual-bytes, usual/4)) })
}
