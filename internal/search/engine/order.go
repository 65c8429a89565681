package engine

import (
	"bytes"
	"cmp"
	"container/heap"
	"math"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// candidate is a row with the value by which it is sorted: a number, or a text that aliases the index.
type candidate struct {
	row     uint32
	missing bool
	number  float64
	text    []byte
}

// order sorts rows by a value. Rows without one come last in both directions.
type order struct {
	value      func(row uint32) candidate
	descending bool
	ignoreCase bool
}

func byNumber(number func(row uint32) float64) order {
	return order{value: func(row uint32) candidate {
		n := number(row)
		return candidate{row: row, number: n, missing: math.IsNaN(n)}
	}}
}

func byText(text func(row uint32) ([]byte, bool)) order {
	return order{value: func(row uint32) candidate {
		t, ok := text(row)
		return candidate{row: row, text: t, missing: !ok}
	}}
}

func (e *evaluation) byDistance(c *vectorClause) order {
	return byNumber(func(row uint32) float64 { return e.distance(c, row) })
}

// byDistanceInBatches is byDistance for a caller that visits all rows in ascending order. Vectors lie scattered in the
// heap, so most of the time goes into waiting for the start of each. Touching several at once overlaps those waits.
func (e *evaluation) byDistanceInBatches(c *vectorClause, rows *roaring.Bitmap) order {
	vectors := e.index.columns[c.field.position].(*vectorColumn)
	ahead := rows.ManyIterator()
	var batch [16]uint32
	left := 0
	return byNumber(func(row uint32) float64 {
		if left == 0 {
			left = ahead.NextMany(batch[:])
			e.touched += vectors.touch(batch[:left])
		}
		left--
		return e.distance(c, row)
	})
}

// byField sorts by the first value of a field. As in Redis, only SORTABLE without UNF ignores the case.
func (e *evaluation) byField(f *field) (o order) {
	switch c := e.index.columns[f.position].(type) {
	case *numericColumn:
		return byNumber(c.first)
	case *tagColumn:
		o = byText(c.first)
	case *textColumn:
		o = byText(c.sources.first)
	}
	o.ignoreCase = f.has(sortable) && !f.has(unnormalized)
	return o
}

func (o *order) compare(a, b *candidate) (c int) {
	switch {
	case a.missing && b.missing:
		return 0
	case a.missing:
		return 1
	case b.missing:
		return -1
	case a.number != b.number:
		c = cmp.Compare(a.number, b.number)
	case o.ignoreCase:
		c = compareLower(a.text, b.text)
	default:
		c = bytes.Compare(a.text, b.text)
	}
	if o.descending {
		return -c
	}
	return c
}

// selectFirst returns the first count rows in an order. It needs memory only for those.
func (e *evaluation) selectFirst(rows *roaring.Bitmap, count int, o order) []candidate {
	s := e.newSelection(min(count, int(rows.GetCardinality())), o)
	if s == nil {
		return nil
	}
	e.visit(rows, s.offer)
	sorted := s.best
	for len(s.best) > 1 && e.err == nil {
		heap.Pop(s) // which moves the last candidate behind the heap
	}
	return sorted
}

// selection is a heap of the best candidates so far, with the worst of them at its root.
type selection struct {
	*evaluation
	order order
	best  []candidate
}

// newSelection returns nil if count is 0 or the search must stop.
func (e *evaluation) newSelection(count int, o order) *selection {
	if count == 0 || !e.hold(count*int(unsafe.Sizeof(candidate{}))) {
		return nil
	}
	return &selection{evaluation: e, order: o, best: make([]candidate, 0, count)}
}

func (s *selection) isFull() bool { return len(s.best) == cap(s.best) }

// offer keeps a row if it is among the best so far.
func (s *selection) offer(row uint32) {
	c := s.order.value(row)
	if !s.isFull() {
		s.best = append(s.best, c)
		heap.Fix(s, len(s.best)-1)
	} else if s.precedes(&c, &s.best[0]) {
		s.best[0] = c
		heap.Fix(s, 0)
	}
}

// precedes orders equal candidates by version and then by key, which are the same on every router. As in
// Redis, a descending order reverses them too.
func (s *selection) precedes(a, b *candidate) bool {
	s.spend(rowCost + min(len(a.text), len(b.text)))
	if c := s.order.compare(a, b); c != 0 {
		return c < 0
	}
	x := s.index
	if seqA, seqB := x.versions[a.row].Seq, x.versions[b.row].Seq; seqA != seqB {
		return (seqA < seqB) != s.order.descending
	}
	return (bytes.Compare(x.keys.text(a.row), x.keys.text(b.row)) < 0) != s.order.descending
}

// Len implements heap.Interface.
func (s *selection) Len() int { return len(s.best) }

// Less implements heap.Interface.
func (s *selection) Less(i, j int) bool { return s.precedes(&s.best[j], &s.best[i]) }

// Swap implements heap.Interface.
func (s *selection) Swap(i, j int) { s.best[i], s.best[j] = s.best[j], s.best[i] }

// Push implements heap.Interface.
func (s *selection) Push(c any) { s.best = append(s.best, c.(candidate)) }

// Pop implements heap.Interface. It leaves the candidate in the array.
func (s *selection) Pop() any {
	s.best = s.best[:len(s.best)-1]
	return nil
}
