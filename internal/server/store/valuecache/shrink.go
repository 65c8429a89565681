package valuecache

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/hashtable"
)

// minBlocks is the number of blocks that Shrink leaves in any case.
const minBlocks = 2

// Shrink returns the memory of dropped entries to the OS, one block per call, and reports whether it did. It
// starts when live entries fill less than a third of the blocks, which overwrites alone do not cause, and
// ends when no block is sparse. The live entries of the released block move to other blocks.
func (a *Cache) Shrink() bool {
	a.shrinking = len(a.blocks) > minBlocks && (a.shrinking || a.liveBytes < len(a.blocks)*blockSize/3)
	last, current := len(a.blocks)-1, a.current
	if a.shrinking = a.shrinking && (a.blocks[last].live == 0 || a.seekRoom(last)); !a.shrinking {
		return false
	}
	moved := a.copyLive(last)
	a.releaseLastBlock()
	a.current = current % last
	for len(moved) > 0 {
		head := binary.LittleEndian.Uint64(moved)
		size := sizeOf(lengthOf(head))
		if a.blocks[a.current].end+size > blockSize && a.seekRoom(last) {
			a.recycleBlock(a.hand, blockSize)
		}
		a.Put(kv.Hash(head), moved[headSize:][:lengthOf(head)], false)
		moved = moved[size:]
	}
	a.shrinking = len(a.blocks) == last // otherwise the entries needed a new block
	return a.shrinking
}

// seekRoom moves the hand to a block before end that is sparse or half empty, and reports whether there is
// one.
func (a *Cache) seekRoom(end int) bool {
	for range end {
		a.hand %= end
		if b := &a.blocks[a.hand]; sparse(b.live, b.written) || b.end < blockSize/2 {
			return true
		}
		a.hand++
	}
	return false
}

// copyLive returns a copy of a block's live entries.
func (a *Cache) copyLive(number int) (entries []byte) {
	b := &a.blocks[number]
	for at, left := number*blockSize, b.live; left > 0; {
		head := binary.LittleEndian.Uint64(a.mem[at:])
		size, t := sizeOf(lengthOf(head)), &a.index[kv.Hash(head).Partition()]
		if i, found := t.Find(hashtable.TagOf(kv.Hash(head))); found && t.Slots[i].At() == at/alignment {
			entries = append(entries, a.mem[at:at+size]...)
			left--
		}
		at += size
	}
	return entries
}
