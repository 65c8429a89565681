package hashtable

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/prefetch"
)

const (
	// TagShift selects the 32 hash bits below the partition bits.
	TagShift = 64 - 10 - 32

	// Tail is the number of overflow slots after the last home slot.
	Tail = 8
	// The table grows at a load factor of maxLoadNum/maxLoadDen.
	maxLoadNum, maxLoadDen = 5, 6
)

// Slot holds an entry's tag in its upper 32 bits, and its position plus one in the lower 32. Zero means
// empty.
type Slot uint64

// TagOf returns the tag of a hash, which distinguishes it from most other hashes in its partition.
func TagOf(hash kv.Hash) uint32 { return uint32(hash >> TagShift) }

// MakeSlot returns the slot for an entry with the given tag and position.
func MakeSlot(tag uint32, at int) Slot { return Slot(tag)<<32 | Slot(at+1) }

// Tag returns the entry's tag.
func (c Slot) Tag() uint32 { return uint32(c >> 32) }

// At returns the entry's position.
func (c Slot) At() int { return int(uint32(c)) - 1 }

// Table is a hash table. Call Resize before using the zero value.
type Table struct {
	Slots []Slot
	span  uint32 // number of home slots; overflow slots follow, and the last one is always empty
}

// Home returns the index of a tag's home slot.
func (t *Table) Home(tag uint32) int { return int(uint64(tag) * uint64(t.span) >> 32) }

// Prefetch starts loading a tag's home slot into the CPU cache.
func (t *Table) Prefetch(tag uint32) { prefetch.Object(&t.Slots[t.Home(tag)]) }

// Find returns the index of the first slot with the tag, or the index at which to insert it.
func (t *Table) Find(tag uint32) (i int, found bool) {
	i = t.Home(tag)
	for t.Slots[i] != 0 && t.Slots[i].Tag() < tag {
		i++
	}
	c := t.Slots[i]
	return i, c != 0 && c.Tag() == tag
}

// Full reports whether a table with count entries must grow.
func (t *Table) Full(count int) bool { return count*maxLoadDen >= int(t.span)*maxLoadNum }

// Resize rebuilds the table for count entries, leaving a third of the slots empty.
func (t *Table) Resize(count int) {
	old := t.Slots
	t.span = uint32(max(count+count/2, Tail))
	t.Slots = make([]Slot, t.span+Tail)
	next := 0
	for _, c := range old {
		if c == 0 {
			continue
		}
		next = max(next, t.Home(c.Tag()))
		t.keepLastEmpty(next)
		t.Slots[next] = c
		next++
	}
}

// Insert stores c at index i, shifting the slots up to the next gap.
func (t *Table) Insert(i int, c Slot) {
	end := i
	for t.Slots[end] != 0 {
		end++
	}
	copy(t.Slots[i+1:end+1], t.Slots[i:end])
	t.Slots[i] = c
	t.keepLastEmpty(end)
}

// keepLastEmpty appends overflow slots if taken is the last index.
func (t *Table) keepLastEmpty(taken int) {
	if taken == len(t.Slots)-1 {
		t.Slots = append(t.Slots, make([]Slot, Tail)...)
	}
}

// Remove empties slot i, and shifts back the following entries that were displaced from their home slots.
func (t *Table) Remove(i int) {
	end := i + 1
	for t.Slots[end] != 0 && t.Home(t.Slots[end].Tag()) < end {
		end++
	}
	copy(t.Slots[i:], t.Slots[i+1:end])
	t.Slots[end-1] = 0
}
