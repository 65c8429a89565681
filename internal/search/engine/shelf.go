package engine

// Shelf keeps values outside the heap. It must be safe for concurrent use.
type Shelf interface {
	// Put returns a read-only copy of b, or nil if it has no room. The copy is aligned for any number.
	Put(b []byte) []byte
	// Release frees a slice that Put has returned, which nobody may read afterwards. For a slice of the heap, it does
	// nothing and returns false.
	Release(b []byte) bool
}
