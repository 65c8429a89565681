package prefetch

import "testing"

// Callers pass their own stack and slices of any length, in loops that must not allocate.
func TestPrefetchNeitherFaultsNorAllocates(t *testing.T) {
	allocations := testing.AllocsPerRun(1, func() {
		var buf [200]byte
		Object(&buf)
		Object(&struct{}{})
		Object[int](nil)
		for from := range len(buf) + 1 {
			Bytes(buf[from:], 1<<30)
		}
		Bytes(nil, 1)
		Bytes(buf[:], -1)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}
