package server

import "sync"

const (
	// Pooled buffers have a multiple of poolStep bytes, up to maxPooledValue.
	poolStep       = 16 << 10
	maxPooledValue = 2 << 20
)

// valuePool recycles the buffers into which large values are read. Otherwise a server with few keys would
// collect garbage every few dozen reads. Idle buffers are freed by the garbage collector.
type valuePool [maxPooledValue/poolStep + 1]sync.Pool

// get returns an empty buffer for length bytes, or nil if that is too long for the pool.
func (p *valuePool) get(length int) []byte {
	if length > maxPooledValue {
		return nil
	}
	class := (length + poolStep - 1) / poolStep
	if b, ok := p[class].Get().(*[]byte); ok {
		return (*b)[:0]
	}
	return make([]byte, 0, class*poolStep)
}

// put recycles a buffer to which nothing else refers.
func (p *valuePool) put(b []byte) {
	if cap(b) <= maxPooledValue {
		p[cap(b)/poolStep].Put(&b)
	}
}
