package rounds

// Pool is a slab allocator of reusable objects. Objects never move, so pointers to them stay valid.
type Pool[T any] struct {
	chunks []*[chunkSize]T
	free   []int32 // indexes of free slots
	Live   int     // slots in use
}

const chunkSize = 64 // slots

// Get returns the object at an index.
func (p *Pool[T]) Get(id int32) *T { return &p.chunks[uint32(id)/chunkSize][uint32(id)%chunkSize] }

// Take allocates a slot and returns its index and object. The object is not zeroed.
func (p *Pool[T]) Take() (int32, *T) {
	if len(p.free) == 0 {
		from := int32(len(p.chunks) * chunkSize)
		p.chunks = append(p.chunks, new([chunkSize]T))
		for i := from + chunkSize - 1; i >= from; i-- {
			p.free = append(p.free, i)
		}
	}
	id := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	p.Live++
	return id, p.Get(id)
}

// Put frees a slot.
func (p *Pool[T]) Put(id int32) {
	p.free = append(p.free, id)
	p.Live--
}

// Each calls f for every slot, including free ones. It is slow, so use it only for rare events.
func (p *Pool[T]) Each(f func(*T)) {
	for _, chunk := range p.chunks {
		for i := range chunk {
			f(&chunk[i])
		}
	}
}

// maxPooledBuffer is the largest buffer that a free slot keeps for reuse, in bytes.
const maxPooledBuffer = 16 << 10

// recycleBuffer returns b truncated for reuse, or nil if it is too large.
func recycleBuffer(b []byte) []byte {
	if cap(b) > maxPooledBuffer {
		return nil
	}
	return b[:0]
}
