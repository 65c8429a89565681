package hashtable

import "github.com/distributedstorage/ds/internal/kv"

const (
	// TagShift leaves the 32 bits of a hash below those that choose the partition.
	TagShift = 64 - 10 - 32

	// Tail is how many cells are free behind those that tags choose.
	Tail = 8
	// A table gets more cells when so many of those that tags choose are taken.
	fullPart, fullOf = 5, 6
)

// Cell has the tag of a record, above where the record is, plus one; 0 is none.
type Cell uint64

// TagOf is the tag of a hash: what tells it from most others of its partition.
func TagOf(hash kv.Hash) uint32 { return uint32(hash >> TagShift) }

// Of is the cell of a record.
func Of(tag uint32, at int) Cell { return Cell(tag)<<32 | Cell(at+1) }

// Tag is that of the record.
func (c Cell) Tag() uint32 { return uint32(c >> 32) }

// At is where the record is.
func (c Cell) At() int { return int(uint32(c)) - 1 }

// Table is the cells. The zero value has none: it has to be spread first.
type Table struct {
	Cells []Cell
	span  uint32 // cells that tags choose; behind them are some more, of which the last is free
}

// Home is the cell that a tag chooses.
func (t *Table) Home(tag uint32) int { return int(uint64(tag) * uint64(t.span) >> 32) }

// Find gives the first cell with a tag, or where it would have to be.
func (t *Table) Find(tag uint32) (i int, found bool) {
	i = t.Home(tag)
	for t.Cells[i] != 0 && t.Cells[i].Tag() < tag {
		i++
	}
	c := t.Cells[i]
	return i, c != 0 && c.Tag() == tag
}

// Full tells that so many records need more cells.
func (t *Table) Full(count int) bool { return count*fullOf >= int(t.span)*fullPart }

// Spread makes the cells anew for so many records, a third of them free.
func (t *Table) Spread(count int) {
	old := t.Cells
	t.span = uint32(max(count+count/2, Tail))
	t.Cells = make([]Cell, t.span+Tail)
	next := 0
	for _, c := range old {
		if c == 0 {
			continue
		}
		next = max(next, t.Home(c.Tag()))
		t.keepLast(next)
		t.Cells[next] = c
		next++
	}
}

// Insert puts a cell in a place, and moves those there up to the next gap.
func (t *Table) Insert(i int, c Cell) {
	end := i
	for t.Cells[end] != 0 {
		end++
	}
	copy(t.Cells[i+1:end+1], t.Cells[i:end])
	t.Cells[i] = c
	t.keepLast(end)
}

// keepLast keeps the last cell free when one is taken.
func (t *Table) keepLast(taken int) {
	if taken == len(t.Cells)-1 {
		t.Cells = append(t.Cells, make([]Cell, Tail)...)
	}
}

// Remove frees a cell, and moves those behind it that it had kept from theirs.
func (t *Table) Remove(i int) {
	end := i + 1
	for t.Cells[end] != 0 && t.Home(t.Cells[end].Tag()) < end {
		end++
	}
	copy(t.Cells[i:], t.Cells[i+1:end])
	t.Cells[end-1] = 0
}
