package rounds

// Pool has records that are used again and again. They never move, so pointers to them stay
// valid.
type Pool[T any] struct {
	chunks []*[chunkSize]T
	free   []int32 // numbers of free places
	Live   int     // how many are in use
}

const chunkSize = 64 // places

// Get returns the record in a place.
func (p *Pool[T]) Get(id int32) *T { return &p.chunks[uint32(id)/chunkSize][uint32(id)%chunkSize] }

// Take returns a free place and its number. The record still says what it did when the place was
// freed.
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

// Put frees a place.
func (p *Pool[T]) Put(id int32) {
	p.free = append(p.free, id)
	p.Live--
}

// Each calls f for every place, also for free ones. That takes time, so it is for rare events only.
func (p *Pool[T]) Each(f func(*T)) {
	for _, chunk := range p.chunks {
		for i := range chunk {
			f(&chunk[i])
		}
	}
}

// keepBuffer is the largest buffer that a free place keeps for reuse, in bytes.
const keepBuffer = 16 << 10

// kept returns b, emptied for reuse, or nil if it is too large.
func kept(b []byte) []byte {
	if cap(b) > keepBuffer {
		return nil
	}
	return b[:0]
}
