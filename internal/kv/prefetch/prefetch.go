// Package prefetch starts loading memory into the CPU cache. Unlike a load, a prefetch does not hold up the
// instructions after it, so the cache misses of a batch overlap. It has no other effect, and never faults.
package prefetch

import "unsafe"

// Object prefetches *p, unless p is nil.
func Object[T any](p *T) {
	if p != nil {
		lines(unsafe.Pointer(p), unsafe.Sizeof(*p))
	}
}

// Bytes prefetches the first n bytes of b's capacity.
func Bytes(b []byte, n int) {
	if n = min(n, cap(b)); n > 0 {
		lines(unsafe.Pointer(unsafe.SliceData(b)), uintptr(n))
	}
}
