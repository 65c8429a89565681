package reqtable

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// partition has the entries of one partition. They lie one after the other in an arena, and are found
// through a hash table (open addressing, linear probing). There are no pointers in it, so the
// garbage collector has nothing to search.
type partition struct {
	arena []byte // the entries, packed: see slot.go
	// tags has a byte of the hash for each place of index, so that most searches for an absent key
	// read no entry. 0 is a free place.
	tags  []uint8
	index []uint32                    // where an entry begins in the arena
	live  int                         // entries
	held  int                         // entries that some copy has confirmed
	dead  int                         // bytes of removed entries, which are still in the arena
	gen   uint32                      // rises when entries move: older slots and cursors are invalid
	owed  [placement.MaxCopies]uint32 // for each copy, the entries that it is owed
}

// These keep an entry with a key of 16 bytes within 56 bytes, in partitions with a thousand entries
// or more. It takes 43 bytes in the arena, which has little room to spare: the allocator rounds it
// up to steps of 8 KiB. A place in the index takes 5 bytes, and 5/7 to 7/8 of the places are taken.
const (
	arenaGrowth = 64  // an arena that is too small grows by 1/64 more than it must
	minArena    = 128 // and by so many bytes more
	minIndex    = 8   // places
)

// tagOf is the tag of a hash. It is never 0.
func tagOf(h kv.Hash) uint8 { return uint8(h>>32) | 1 }

// home is the place in the index where the search for a hash begins.
func (pt *partition) home(h kv.Hash) int { return int(uint64(uint32(h)) * uint64(len(pt.tags)) >> 32) }

// next is the place after i. After the last comes the first.
func (pt *partition) next(i int) int {
	if i++; i == len(pt.tags) {
		return 0
	}
	return i
}

// lookup returns the place in the index that a key has, or -1.
func (pt *partition) lookup(db kv.DB, hash kv.Hash, key []byte) int {
	tag := tagOf(hash)
	for i := pt.home(hash); pt.tags[i] != 0; i = pt.next(i) {
		if pt.tags[i] != tag {
			continue
		}
		b := pt.arena[pt.index[i]:]
		if k, _ := keyOf(b); dbOf(b) == db && bytes.Equal(k, key) {
			return i
		}
	}
	return -1
}

// place enters an entry of the arena into the index.
func (pt *partition) place(at uint32, hash kv.Hash) {
	i := pt.home(hash)
	for pt.tags[i] != 0 {
		i = pt.next(i)
	}
	pt.tags[i], pt.index[i] = tagOf(hash), at
}

// displace frees a place in the index. Searches end at a free place. So entries behind it, which
// they would no longer reach, move up.
func (pt *partition) displace(i int) {
	for j := pt.next(i); pt.tags[j] != 0; j = pt.next(j) {
		home := pt.home(pt.hashAt(pt.index[j]))
		if inRing(home, i, j) {
			pt.tags[i], pt.index[i] = pt.tags[j], pt.index[j]
			i = j
		}
	}
	pt.tags[i] = 0
}

// inRing reports whether a search that begins at home comes to i before it comes to j. The places
// are a ring.
func inRing(home, i, j int) bool {
	if i < j {
		return home <= i || home > j
	}
	return home <= i && home > j
}

// hashAt computes the hash of the entry at this place in the arena.
func (pt *partition) hashAt(at uint32) kv.Hash {
	b := pt.arena[at:]
	key, _ := keyOf(b)
	return kv.HashKey(dbOf(b), key)
}

// bytes is the memory that the partition takes, in bytes.
func (pt *partition) bytes() int64 { return int64(cap(pt.arena) + cap(pt.tags) + 4*cap(pt.index)) }

// makeRoom makes room for one more entry, of so many bytes. It copies at most this one partition,
// so that it takes little time.
func (pt *partition) makeRoom(size int) {
	if pt.dead > len(pt.arena)/4+minArena {
		pt.compact()
	}
	if need := len(pt.arena) + size; need > cap(pt.arena) {
		pt.arena = append(exact[byte](need+need/arenaGrowth+minArena), pt.arena...)
	}
	if 8*(pt.live+1) > 7*len(pt.tags) {
		pt.reindex()
	}
}

// exact returns an empty slice with room for n elements. It asks for no more than that; the
// allocator rounds up.
func exact[T any](n int) []T { return append([]T(nil), make([]T, n)...)[:0] }

// reindex builds the index anew. There is room for a fifth more entries before the next time.
func (pt *partition) reindex() {
	pt.index = exact[uint32](max(minIndex, (pt.live+1)*7/5))
	pt.index = pt.index[:cap(pt.index)]
	pt.tags = make([]uint8, len(pt.index))
	for at := 0; at < len(pt.arena); {
		b := pt.arena[at:]
		key, end := keyOf(b)
		if stateOf(b)&flagUsed != 0 {
			pt.place(uint32(at), kv.HashKey(dbOf(b), key))
		}
		at += end
	}
}

// compact removes the dead entries from the arena. All others move.
func (pt *partition) compact() {
	kept := exact[byte](len(pt.arena) - pt.dead + minArena)
	for at := 0; at < len(pt.arena); {
		_, end := keyOf(pt.arena[at:])
		if stateOf(pt.arena[at:])&flagUsed != 0 {
			kept = append(kept, pt.arena[at:at+end]...)
		}
		at += end
	}
	pt.arena, pt.dead = kept, 0
	pt.gen++
	pt.reindex()
}
