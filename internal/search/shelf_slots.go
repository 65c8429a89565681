package search

import (
	"math/bits"
	"slices"
)

const (
	slabBytes = 4 << 20
	// The size of a slot is a multiple of slotUnit, and has at most slotBits significant bits. So it wastes less than
	// an eighth, and the usual vectors fit exactly.
	slotUnit, slotBits = 64, 4
)

// shelfSlots allocates the space of a shelfFile. The file consists of slabs, each of which has slots of one size.
// An empty slab may change that size.
type shelfSlots struct {
	slabs     []*slab         // in the file's order
	reusable  map[int][]*slab // by size: the slabs with freed slots
	growing   map[int]*slab   // by size: the slab that gets the next new slot
	spare     []*slab         // without slots
	diskBytes int64
}

type slab struct {
	offset    int
	slotSize  int
	slots     int     // the number that was handed out at least once
	freed     []int32 // the offsets of the unused ones among them, within the slab
	diskBytes int     // the rest of the slab is a hole
}

func (b *slab) isEmpty() bool { return b.slots > 0 && len(b.freed) == b.slots }

func roundToSlot(length int) int {
	step := max(slotUnit, 1<<bits.Len(uint(length))>>slotBits)
	return (length + step - 1) / step * step
}

// reuse returns the offset of a slot that was freed.
func (s *shelfSlots) reuse(size int) (at int, found bool) {
	slabs := s.reusable[size]
	if len(slabs) == 0 {
		return 0, false
	}
	b := slabs[len(slabs)-1]
	at = b.offset + int(b.freed[len(b.freed)-1])
	b.freed = b.freed[:len(b.freed)-1]
	if len(b.freed) == 0 {
		b.freed = nil
		s.reusable[size] = slabs[:len(slabs)-1]
	}
	return at, true
}

// add returns the offset of a new slot, unless the file would exceed its limit.
func (s *shelfSlots) add(size, limit int) (at int, found bool) {
	b := s.growing[size]
	if b == nil || (b.slots+1)*size > slabBytes {
		b = s.takeSlab(limit)
		if b == nil {
			return 0, false
		}
		b.slotSize = size
		s.growing[size] = b
	}
	at = b.offset + b.slots*size
	b.slots++
	s.setDiskBytes(b, max(b.diskBytes, b.slots*size))
	return at, true
}

// takeSlab returns a slab without slots, or nil.
func (s *shelfSlots) takeSlab(limit int) *slab {
	if s.slabs == nil {
		s.reusable = map[int][]*slab{}
		s.growing = map[int]*slab{}
	}
	if last := len(s.spare) - 1; last >= 0 {
		b := s.spare[last]
		s.spare = s.spare[:last]
		return b
	}
	if len(s.slabs) >= limit/slabBytes {
		return nil
	}
	b := &slab{offset: len(s.slabs) * slabBytes}
	s.slabs = append(s.slabs, b)
	return b
}

func (s *shelfSlots) free(at int) {
	b := s.slabs[at/slabBytes]
	if len(b.freed) == 0 {
		s.reusable[b.slotSize] = append(s.reusable[b.slotSize], b)
	}
	b.freed = append(b.freed, int32(at-b.offset))
}

// withdrawEmptySlabs returns the slabs of which all slots are freed. They are unavailable until returnSlab.
func (s *shelfSlots) withdrawEmptySlabs() (empty []*slab) {
	for size, slabs := range s.reusable {
		for _, b := range slabs {
			if b.isEmpty() {
				empty = append(empty, b)
			}
		}
		s.reusable[size] = slices.DeleteFunc(slabs, (*slab).isEmpty)
	}
	for _, b := range empty {
		if s.growing[b.slotSize] == b {
			delete(s.growing, b.slotSize)
		}
		b.slots = 0
		b.freed = nil
	}
	return empty
}

func (s *shelfSlots) returnSlab(b *slab, isHole bool) {
	if isHole {
		s.setDiskBytes(b, 0)
	}
	s.spare = append(s.spare, b)
}

func (s *shelfSlots) setDiskBytes(b *slab, bytes int) {
	s.diskBytes += int64(bytes - b.diskBytes)
	b.diskBytes = bytes
}
