package engine

import (
	"slices"
	"unsafe"
)

// lists maps small numbers to lists of elements. The lists of neighboring numbers share one allocation, a page, which
// is compacted when it is full or mostly unused. The zero value has only empty lists.
type lists[T scalar] struct {
	shelf Shelf          // is offered each list; may be nil
	pages []*page[T]     // nil if all lists of the page are empty
	large map[uint32][]T // the lists on the shelf, and those above maxPagedLength
	bytes int            // of heap, for the pages and the large lists
}

const (
	pageLists = 64
	// A longer list has its own allocation, because the compaction of a page needs the page's memory twice.
	maxPagedLength = 4096
	largeListBytes = 64 // of an entry in the map
)

type page[T any] struct {
	data  []T
	live  int // the elements of data that belong to a list
	count int // the lists that are not empty
	spans [pageLists]struct{ from, to int }
}

// get returns a list, which the caller must not modify. Only clear invalidates it.
func (l *lists[T]) get(id uint32) []T {
	at := int(id / pageLists)
	if at >= len(l.pages) || l.pages[at] == nil {
		return slices.Clip(l.large[id])
	}
	p := l.pages[at]
	span := p.spans[id%pageLists]
	if span.from == span.to {
		return slices.Clip(l.large[id])
	}
	return p.data[span.from:span.to:span.to]
}

// set stores a copy of a list. The number's previous list must be empty.
func (l *lists[T]) set(id uint32, list []T) {
	if len(list) == 0 {
		return
	}
	if shelved := shelve(l.shelf, list); shelved != nil {
		l.setLarge(id, shelved)
		return
	}
	if len(list) > maxPagedLength {
		list = slices.Clone(list)
		l.bytes += sliceBytes(list)
		l.setLarge(id, list)
		return
	}
	slot := element(&l.pages, id/pageLists)
	if *slot == nil {
		*slot = new(page[T])
		l.bytes += int(unsafe.Sizeof(**slot))
	}
	p := *slot
	p.live += len(list)
	p.count++
	if len(p.data)+len(list) > cap(p.data) {
		l.compact(p)
	}
	span := &p.spans[id%pageLists]
	span.from = len(p.data)
	p.data = append(p.data, list...)
	span.to = len(p.data)
}

func (l *lists[T]) setLarge(id uint32, list []T) {
	if l.large == nil {
		l.large = map[uint32][]T{}
	}
	l.large[id] = list
	l.bytes += largeListBytes
}

// releaseLarge empties the large lists.
func (l *lists[T]) releaseLarge() {
	for id := range l.large {
		l.clear(id)
	}
}

// clear empties a list.
func (l *lists[T]) clear(id uint32) {
	length := len(l.get(id))
	if length == 0 {
		return
	}
	if list, isLarge := l.large[id]; isLarge {
		heapBytes := release(l.shelf, list)
		l.bytes -= largeListBytes + heapBytes
		delete(l.large, id)
		return
	}
	p := l.pages[id/pageLists]
	p.spans[id%pageLists].from = 0
	p.spans[id%pageLists].to = 0
	p.live -= length
	p.count--
	if p.count == 0 {
		l.pages[id/pageLists] = nil
		l.bytes -= int(unsafe.Sizeof(*p)) + sliceBytes(p.data)
	} else if p.live < cap(p.data)/4 {
		l.compact(p)
	}
}

// compact moves the lists of a page to a new allocation with room for p.live elements. A page that is being filled
// at most doubles, up to the size that it is likely to reach. A further sixteenth absorbs a few rewrites.
func (l *lists[T]) compact(p *page[T]) {
	headroom := min(p.live/p.count*(pageLists-p.count), p.live) + p.live/16
	data := slices.Grow([]T(nil), p.live+headroom)
	for i := range p.spans {
		span := &p.spans[i]
		if list := p.data[span.from:span.to]; len(list) > 0 {
			span.from = len(data)
			data = append(data, list...)
			span.to = len(data)
		}
	}
	l.bytes += sliceBytes(data) - sliceBytes(p.data)
	p.data = data
}

func (l *lists[T]) memory() int { return l.bytes + sliceBytes(l.pages) }

// element returns the address of an element of a slice, which it first extends with zero values if necessary.
func element[T any](s *[]T, id uint32) *T {
	if missing := int(id) + 1 - len(*s); missing > 0 {
		*s = append(*s, make([]T, missing)...)
	}
	return &(*s)[id]
}

// elementOrZero returns an element of a slice, or the zero value if the slice is too short.
func elementOrZero[T any](s []T, id uint32) (value T) {
	if int(id) < len(s) {
		return s[id]
	}
	return value
}

// sliceBytes returns the size of a slice's array.
func sliceBytes[T any](s []T) int {
	var one T
	return cap(s) * int(unsafe.Sizeof(one))
}

const maxBufferElements = 1 << 16

// recycle empties a buffer for its next use. It drops a large one, which only a rare document needs.
func recycle[T any](buffer []T) []T {
	if cap(buffer) > maxBufferElements {
		return nil
	}
	clear(buffer)
	return buffer[:0]
}
