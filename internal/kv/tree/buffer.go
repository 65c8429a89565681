package tree

import (
	"bytes"
	"slices"
)

// An inner node has a buffer for each child, as in a B-epsilon tree: a log of splices of single items that
// the child has not received yet. Their ranks are relative to the child, and the count in the child's ref
// includes them. A splice stops at the first buffer that has room for it. A full buffer is flushed to the
// child, so a page is rewritten once for many changes. Reads apply the buffers on their way.
//
// Without buffers, a ZADD at a random place rewrites three leaves and their parents, which is too slow at
// millions of members. A command still reads the leaf, so each logged change is known to apply and carries
// a rank: the counts stay exact, and a read merges one short log on each level. The ends of a queue bypass
// the buffers. The price is a lower fan-out, and that a write may need the pages of other members.

// defaultBufferBytes is the capacity of a buffer in production. Larger buffers need fewer page writes, but
// leave room for fewer children in a node.
const defaultBufferBytes = 256

// shrinkFactor is how many times smaller than the average an item is that probably replaces a large one.
const shrinkFactor = 4

// buffer returns the buffer of item i of an inner node.
func (n *node) buffer(i int) []byte {
	value := n.item(i).Value
	return value[:len(value)-refSize]
}

// setChild replaces the buffer and the ref of item i. The buffer must not alias n.
func (n *node) setChild(i int, buffer []byte, r ref) {
	old := n.item(i)
	if len(buffer) == 0 && len(old.Value) == refSize {
		n.setRef(i, r)
		return
	}
	var scratch [2 * defaultBufferBytes]byte
	b := r.append(append(append(scratch[:0], old.Key...), buffer...))
	n.replace(i, Item{b[:len(old.Key)], b[len(old.Key):]})
}

// appendToBuffer adds a splice to the buffer of item i, and reports whether it had room.
func (n *node) appendToBuffer(i int, s splice, capacity int) bool {
	old, child := n.buffer(i), n.ref(i)
	if len(old)+len(s.item.Key)+len(s.item.Value) >= capacity || !s.isPatch && hidesGarbage(old, s, child, capacity) {
		return false
	}
	var scratch [defaultBufferBytes + maxSpliceOverhead]byte
	s.tree, child.count = 0, child.count+s.growth()
	n.setChild(i, s.append(append(scratch[:0], old...)), child)
	return true
}

// hidesGarbage reports whether a child's buffer would keep too much space in use with one more splice.
//
// A removed or replaced item keeps its space until the splice reaches its leaf. So a buffer is also full when
// such items, at the subtree's average size, would exceed twice its capacity. That average hides a
// large item among small ones, so an overwrite that shrinks an item by far is never buffered.
func hidesGarbage(buffer []byte, s splice, child ref, capacity int) bool {
	size, average := len(s.item.Key)+len(s.item.Value), child.bytes/child.count
	if s.remove > 0 && s.inserts && size*shrinkFactor < average {
		return true
	}
	_, removed := countItems(buffer, 0)
	return (removed+1)*average > 2*capacity
}

// flushBuffer applies the buffer of item i to its child, and returns the child's new ref and the change of
// its count. It leaves n unchanged, so the caller must store the ref and clear the buffer.
func (c *Collection) flushBuffer(n *node, i int) (child ref, growth int) {
	child, buffer := n.ref(i), n.buffer(i)
	inserted, removed := countItems(buffer, 0)
	child.count -= inserted - removed
	for s := (splice{}); len(buffer) > 0; c.r.work += bufferedCost {
		buffer = s.decode(buffer)
		c.spliceItem(&child, s)
	}
	return child, inserted - removed
}

// countItems returns how many items a log inserts in tree t and removes from it.
func countItems(log []byte, t int) (inserted, removed int) {
	for s := (splice{}); len(log) > 0; {
		if log = s.decode(log); s.tree == t {
			inserted, removed = inserted+s.inserted(), removed+s.remove
		}
	}
	return inserted, removed
}

// joinBuffers returns the buffer of two merged siblings. leftCount is the count in the left one's ref.
func joinBuffers(left, right []byte, leftCount int) []byte {
	joined := slices.Clone(left)
	for s := (splice{}); len(right) > 0; {
		right = s.decode(right)
		s.rank += leftCount
		joined = s.append(joined)
	}
	return joined
}

// position is the result of a search for a key: see Collection.Find.
type position struct {
	rank  int
	value []byte
	found bool
}

// applyBuffer converts the position of a key in a child to its position after the child's buffer.
func (p *position) applyBuffer(buffer, key []byte) {
	for s := (splice{}); len(buffer) > 0; {
		switch buffer = s.decode(buffer); {
		case s.rank < p.rank:
			p.rank += s.growth()
		case s.rank > p.rank:
		case s.remove > 0:
			if p.found = p.found && s.inserts; p.found {
				p.value = s.result(Item{Value: p.value}).Value
			}
		default:
			if order := bytes.Compare(s.item.Key, key); order < 0 {
				p.rank++
			} else if order == 0 {
				p.value, p.found = s.result(Item{}).Value, true
			}
		}
	}
}
