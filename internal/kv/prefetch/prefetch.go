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
