//go:build amd64 || arm64

package prefetch

import "unsafe"

// lines prefetches the cache lines of size bytes at p. It assumes lines of 64 bytes.
//
//go:noescape
func lines(p unsafe.Pointer, size uintptr)
