package heaproom

import (
	"math"
	"runtime"
	"runtime/debug"
	"testing"
)

func TestOnlyALargeAllocationCollects(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for _, c := range []struct {
		limit    int64
		bytes    int
		collects bool
	}{{math.MaxInt64, 1 << 30, false}, {1 << 30, 1<<26 - 1, false}, {1 << 30, 1 << 26, true}, {1, minBytes - 1, false}} {
		var before, after runtime.MemStats
		debug.SetMemoryLimit(c.limit)
		runtime.ReadMemStats(&before)
		Make(c.bytes)
		runtime.ReadMemStats(&after)
		if collected := after.NumForcedGC > before.NumForcedGC; collected != c.collects {
			t.Errorf("%+v: collected is %t", c, collected)
		}
	}
}
