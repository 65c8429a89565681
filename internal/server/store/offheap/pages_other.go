//go:build !linux

package offheap

// Reserve gives nothing.
func Reserve(int64) []byte { return nil }

// Release ends what Reserve gave.
func Release([]byte) {}

// GiveBack returns the memory of a part to the system.
func GiveBack([]byte) {}
