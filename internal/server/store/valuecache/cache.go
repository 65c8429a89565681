package valuecache

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
	"github.com/distributedstorage/ds/internal/server/store/offheap"
)

const (
	// unit is what places are counted in, in bytes.
	unit = 8
	// blockSize is that of a block, in bytes. To fill one anew takes a fraction of a millisecond.
	blockSize = 256 << 10
	// Most is the longest value that is kept, in bytes.
	Most = 32 << 10
	// filledUp is how much of a block may stay when it is filled anew, in bytes.
	filledUp = blockSize / 4 * 3
	// cellCost is the memory that a copy takes on Go's heap, in bytes: its cell, a share of the free
	// ones, and as much again that the garbage collector has not freed yet.
	cellCost = 24
	// givenAtOnce is how many blocks are given back at a time: a millisecond's work.
	givenAtOnce = 16
)

// Arena is the copies. It is not safe for use by several goroutines.
//
// Invariants:
//  1. Each cell of the index leads to a copy of its tag, and no tag has two.
//  2. live of a block is how many cells lead there, and held how many copies were put there. live and
//     held of the arena are the sums.
//  3. What is behind the blocks takes no memory.
type Arena struct {
	index  [kv.Partitions]hashtable.Table
	counts [kv.Partitions]int // of the cells in use
	mem    []byte             // of all blocks that there may be
	blocks []block
	most   int // how many there may be now
	filled int // the block that is being filled
	hand   int // the next one to be filled anew
	live   int
	held   int

	spare []byte // what was in the block that is being filled anew
	seen  byte   // makes sure that Touch reads
}

type block struct {
	end        int // of what is written
	live, held int
}

// New reserves addresses for so many bytes. They take memory once they are used. Where the system has
// none, nothing is kept.
func New(most int64) *Arena {
	const addressed = unit << 32
	a := &Arena{mem: offheap.Reserve(min(most, addressed) / blockSize * blockSize)}
	a.most = len(a.mem) / blockSize
	for i := range a.index {
		a.index[i].Spread(0)
	}
	return a
}

// Close gives the memory back.
func (a *Arena) Close() {
	offheap.Release(a.mem)
	a.mem, a.blocks, a.most = nil, nil, 0
}

// Size is the memory that the copies take, in bytes.
func (a *Arena) Size() int64 { return int64(len(a.blocks))*blockSize + int64(a.live)*cellCost }

// Reserved is how much that may ever be.
func (a *Arena) Reserved() int64 { return int64(len(a.mem)) }

// Limit changes how much that may be, up to what was reserved. If it is too much, some of it is given
// back with each call.
func (a *Arena) Limit(bytes int64) {
	bytes -= int64(a.live) * cellCost
	a.most = int(min(max(bytes, 0), int64(len(a.mem))) / blockSize)
	for range min(givenAtOnce, len(a.blocks)-a.most) {
		last := len(a.blocks) - 1
		a.refill(last, 0)
		a.blocks = a.blocks[:last]
		a.filled, a.hand = 0, 0
		offheap.GiveBack(a.mem[last*blockSize:][:blockSize])
	}
}

// The head of a copy has the part of the hash that chooses its cell, the length, and whether the copy
// was read since it was put there.
const (
	headSize   = 8
	usedBit    = 1
	lengthAt   = 1
	lengthMask = Most - 1 // the length less one
	hashMask   = ^uint64(1<<hashtable.TagShift - 1)
)

func lengthOf(head uint64) int { return int(head>>lengthAt&lengthMask) + 1 }

func sizeOf(length int) int { return (headSize + length + unit - 1) / unit * unit }

// Get gives the copy of a value that has this length; nil if there is none. It is valid until the next
// call. Its checksum tells whether it is that of the hash, and not an older one, or damaged.
func (a *Arena) Get(hash kv.Hash, length int) []byte {
	t := &a.index[hash.Partition()]
	i, found := t.Find(hashtable.TagOf(hash))
	if !found {
		return nil
	}
	b := a.mem[t.Cells[i].At()*unit:]
	if lengthOf(binary.LittleEndian.Uint64(b)) != length {
		return nil
	}
	if b[0]&usedBit == 0 {
		b[0] |= usedBit
	}
	return b[headSize : headSize+length : headSize+length]
}

// Touch reads the memory that the next calls will need, for all keys at once.
func (a *Arena) Touch(keys []replica.Touched) {
	sum := byte(0)
	for _, k := range keys {
		t := &a.index[k.Hash.Partition()]
		sum += byte(t.Cells[t.Home(hashtable.TagOf(k.Hash))])
	}
	for _, k := range keys {
		if !k.Value {
			continue
		}
		t := &a.index[k.Hash.Partition()]
		if i, found := t.Find(hashtable.TagOf(k.Hash)); found {
			const line = 64 // of the cache
			at := t.Cells[i].At() * unit
			sum += a.mem[at] + a.mem[min(at+line, len(a.mem)-1)]
		}
	}
	a.seen = sum
}

// Has tells whether there is a copy of a value, or of an older one.
func (a *Arena) Has(hash kv.Hash) bool {
	_, found := a.index[hash.Partition()].Find(hashtable.TagOf(hash))
	return found
}

// Drop forgets the copy of a value, and tells whether there was one.
func (a *Arena) Drop(hash kv.Hash) bool {
	t := &a.index[hash.Partition()]
	i, found := t.Find(hashtable.TagOf(hash))
	if found {
		a.drop(hash.Partition(), i)
	}
	return found
}

func (a *Arena) drop(p kv.Partition, i int) {
	t := &a.index[p]
	a.blocks[t.Cells[i].At()*unit/blockSize].live--
	a.live--
	a.counts[p]--
	t.Remove(i)
}

// Put copies a value, in the place of the one before if it fits there. If there is no room, others go for it
// only if there was one, or if it insists.
func (a *Arena) Put(hash kv.Hash, value []byte, insist bool) (kept bool) {
	p, tag := hash.Partition(), hashtable.TagOf(hash)
	t := &a.index[p]
	head := uint64(hash)&hashMask | uint64(len(value)-1)&lengthMask<<lengthAt
	takes := 0 < len(value) && len(value) <= Most
	if i, found := t.Find(tag); found {
		b := a.mem[t.Cells[i].At()*unit:]
		old := binary.LittleEndian.Uint64(b)
		if takes && sizeOf(len(value)) == sizeOf(lengthOf(old)) {
			binary.LittleEndian.PutUint64(b, head|old&usedBit)
			copy(b[headSize:], value)
			return true
		}
		a.drop(p, i)
		insist = true
	}
	if !takes {
		return false
	}
	for len(a.blocks) == 0 || a.blocks[a.filled].end+sizeOf(len(value)) > blockSize {
		if !a.turn(insist) {
			return false
		}
	}
	if t.Full(a.counts[p]) {
		t.Spread(a.counts[p])
	}
	i, _ := t.Find(tag)
	t.Insert(i, hashtable.Of(tag, a.write(head, value)))
	a.counts[p]++
	return true
}

// write adds a copy to the block that is being filled, and gives its place.
func (a *Arena) write(head uint64, value []byte) int {
	b := &a.blocks[a.filled]
	at := a.filled*blockSize + b.end
	binary.LittleEndian.PutUint64(a.mem[at:], head)
	copy(a.mem[at+headSize:], value)
	b.end += sizeOf(len(value))
	b.live++
	b.held++
	a.live++
	a.held++
	return at / unit
}

// sparse tells that so few of some copies are needed that it is better to put them together than to
// take more memory.
func sparse(live, held int) bool { return live*2 < held }

// turn goes on in another block. What is needed of it goes only if it insists.
func (a *Arena) turn(insist bool) bool {
	if len(a.blocks) < a.most && !sparse(a.live, a.held) {
		a.filled = len(a.blocks)
		a.blocks = append(a.blocks, block{})
		return true
	}
	if len(a.blocks) == 0 {
		return false
	}
	next := a.hand % len(a.blocks)
	if b := a.blocks[next]; !insist && !sparse(b.live, b.held) {
		return false
	}
	a.hand = next + 1
	a.refill(next, filledUp)
	return true
}

// refill fills a block anew, with so many bytes at most of what was there: all that is needed if that is
// little, or else what was read since the last time.
//
// To let a value in only when it is asked for again gains nothing: by Zipf's law 93.5 % of the reads find a
// copy either way, with memory for a quarter of the values (95.7 % if it had always those read most).
func (a *Arena) refill(number, most int) {
	b := &a.blocks[number]
	all := sparse(b.live, b.held)
	a.spare = append(a.spare[:0], a.mem[number*blockSize:][:b.end]...)
	a.held -= b.held
	a.filled, b.end, b.held = number, 0, 0
	a.touchSpare()
	for at, size := 0, 0; at < len(a.spare); at += size {
		head := binary.LittleEndian.Uint64(a.spare[at:])
		length := lengthOf(head)
		size = sizeOf(length)
		p, tag := kv.Hash(head).Partition(), hashtable.TagOf(kv.Hash(head))
		t := &a.index[p]
		i, found := t.Find(tag)
		if !found || t.Cells[i].At() != (number*blockSize+at)/unit {
			continue
		}
		if b.end+size > most || !all && head&usedBit == 0 {
			a.drop(p, i)
			continue
		}
		b.live--
		a.live--
		t.Cells[i] = hashtable.Of(tag, a.write(head&^usedBit, a.spare[at+headSize:][:length]))
	}
}

// touchSpare reads the cells of what was in a block.
func (a *Arena) touchSpare() {
	sum := byte(0)
	for at := 0; at < len(a.spare); {
		head := binary.LittleEndian.Uint64(a.spare[at:])
		t := &a.index[kv.Hash(head).Partition()]
		sum += byte(t.Cells[t.Home(hashtable.TagOf(kv.Hash(head)))])
		at += sizeOf(lengthOf(head))
	}
	a.seen = sum
}
