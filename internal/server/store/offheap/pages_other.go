//go:build !linux

package offheap

// Reserve returns nil: off-heap memory is supported only on Linux.
func Reserve(int64) []byte { return nil }

// Release does nothing on this platform.
func Release([]byte) {}

// Decommit does nothing on this platform.
func Decommit([]byte) {}
