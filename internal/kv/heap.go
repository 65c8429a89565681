package kv

// Heap lets a driver free garbage before a pure package allocates that many bytes at once. It may be nil.
type Heap func(bytes int)

// MakeRoom announces an allocation.
func (h Heap) MakeRoom(bytes int) {
	if h != nil {
		h(bytes)
	}
}
