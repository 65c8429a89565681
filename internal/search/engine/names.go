package engine

import (
	"bytes"
	"hash/maphash"
)

// names gives small numbers to byte strings, and reuses the numbers of removed ones. It is a hash table with linear
// probing. A Go map would need twice the memory and two pointers for each name, and would not know its size.
type names struct {
	seed  maphash.Seed // random, so that no client can choose colliding names; no result depends on it
	slots []nameSlot   // a power of two, of which at most three quarters are used
	texts lists[byte]
	free  []uint32
	count int
}

type nameSlot struct {
	hash uint32 // never 0 in a slot that is used
	id   uint32
}

const minNameSlots = 8

func newNames() names {
	return names{seed: maphash.MakeSeed(), slots: make([]nameSlot, minNameSlots)}
}

func (n *names) text(id uint32) []byte { return n.texts.get(id) }

// probe returns the slot that has a name, or else the empty one where the name belongs.
func (n *names) probe(name []byte) (at int, hash uint32) {
	hash = max(uint32(maphash.Bytes(n.seed, name)), 1)
	mask := len(n.slots) - 1
	for at = int(hash) & mask; ; at = (at + 1) & mask {
		slot := n.slots[at]
		if slot.hash == 0 || slot.hash == hash && bytes.Equal(n.text(slot.id), name) {
			return at, hash
		}
	}
}

func (n *names) find(name []byte) (id uint32, found bool) {
	at, _ := n.probe(name)
	return n.slots[at].id, n.slots[at].hash != 0
}

// add returns the number of a name, and whether the name is new.
func (n *names) add(name []byte) (id uint32, added bool) {
	at, hash := n.probe(name)
	if n.slots[at].hash != 0 {
		return n.slots[at].id, false
	}
	id = uint32(n.count)
	if last := len(n.free) - 1; last >= 0 {
		id = n.free[last]
		n.free = n.free[:last]
	}
	n.slots[at] = nameSlot{hash, id}
	n.texts.set(id, name)
	n.count++
	if n.count > len(n.slots)/4*3 {
		n.resize(2 * len(n.slots))
	}
	return id, true
}

// remove frees a number that is in use. It closes the gap in the table, so that no tombstones accumulate.
func (n *names) remove(id uint32) {
	gap, _ := n.probe(n.text(id))
	mask := len(n.slots) - 1
	for at := (gap + 1) & mask; n.slots[at].hash != 0; at = (at + 1) & mask {
		displacement := (at - int(n.slots[at].hash)) & mask
		if displacement >= (at-gap)&mask {
			n.slots[gap] = n.slots[at]
			gap = at
		}
	}
	n.slots[gap] = nameSlot{}
	n.texts.clear(id)
	n.free = append(n.free, id)
	n.count--
	if len(n.slots) > minNameSlots && n.count < len(n.slots)/8 {
		n.resize(len(n.slots) / 2)
	}
}

func (n *names) resize(size int) {
	old := n.slots
	n.slots = make([]nameSlot, size)
	for _, slot := range old {
		if slot.hash == 0 {
			continue
		}
		at := int(slot.hash) & (size - 1)
		for n.slots[at].hash != 0 {
			at = (at + 1) & (size - 1)
		}
		n.slots[at] = slot
	}
}

func (n *names) memory() int { return sliceBytes(n.slots) + sliceBytes(n.free) + n.texts.memory() }
