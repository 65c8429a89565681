package tree

import (
	"iter"
	"slices"
)

// At returns the item of a rank. ok is false if the rank is out of range or its page is missing.
func (c *Collection) At(t, rank int) (it Item, ok bool) {
	c.walk(t, rank, rank+1, false, func(found Item) bool {
		it, ok = found, true
		return false
	})
	return it, ok
}

// Items iterates over the ranks [from, to) in ascending order. The collection must not change meanwhile.
func (c *Collection) Items(t, from, to int) iter.Seq[Item] {
	return func(yield func(Item) bool) { c.walk(t, from, to, false, yield) }
}

// Backward is like Items, in descending order.
func (c *Collection) Backward(t, from, to int) iter.Seq[Item] {
	return func(yield func(Item) bool) { c.walk(t, from, to, true, yield) }
}

func (c *Collection) walk(t, from, to int, backward bool, yield func(Item) bool) {
	c.r.Charge(searchCost)
	w := walker{c: c, backward: backward, left: min(to, c.Len(t)) - max(from, 0)}
	w.visit(c.roots[t], from, to, yield)
}

// walker is the state of an iteration.
type walker struct {
	c        *Collection
	backward bool
	left     int // items that the iteration has not reached yet
	misses   int // missing pages so far
	missed   ID  // the last of them, which the walk may reach once for each splice in a buffer

	patches []splice // those that the next item has yet to receive, the latest first
}

// visit yields the ranks [from, to) of a subtree, and reports whether the iteration continues.
func (w *walker) visit(r ref, from, to int, yield func(Item) bool) bool {
	if from, to = max(from, 0), min(to, r.count); from >= to {
		return true
	}
	n := w.c.node(r)
	switch {
	case n == nil:
		// The caller cannot find the item at which it would stop. The limit keeps an open-ended search from
		// requesting the whole tree.
		if r.id != w.missed {
			w.misses, w.missed = w.misses+1, r.id
		}
		return w.misses < maxReadAhead || w.c.r.Host != nil
	case n.leaf():
		for i := from; i < to; i++ {
			it := n.item(i)
			if w.backward {
				it = n.item(from + to - 1 - i)
			}
			if !w.emit(it, yield) {
				return false
			}
		}
		return true
	}
	i, step, passed, skip, end := 0, 1, 0, from, to
	if w.backward {
		i, step, skip, end = n.len()-1, -1, r.count-to, r.count-from
	}
	for ; passed < end; i += step {
		count, start := n.countAt(i), passed
		if passed += count; passed <= skip {
			continue
		}
		if w.backward {
			start = r.count - passed
		}
		if ahead := w.left + max(0, skip-passed+count); w.c.r.Host != nil && ahead > count {
			w.c.readAhead(n, i, step, ahead)
		}
		if !w.visitChild(n, i, max(from-start, 0), min(to-start, count), yield) {
			return false
		}
	}
	return true
}

func (w *walker) emit(it Item, yield func(Item) bool) bool {
	for _, s := range slices.Backward(w.patches) {
		it = s.result(it)
	}
	w.left--
	w.c.r.Charge(1 + (len(it.Key)+len(it.Value))/bytesPerUnit)
	return yield(it)
}

// visitChild is visit for the child of item i and its buffer.
func (w *walker) visitChild(n *node, i, from, to int, yield func(Item) bool) bool {
	child, buffer := n.ref(i), n.buffer(i)
	if len(buffer) == 0 {
		return w.visit(child, from, to, yield)
	}
	splices := make([]splice, 0, 16)
	for s := (splice{}); len(buffer) > 0; {
		buffer = s.decode(buffer)
		splices, child.count = append(splices, s), child.count-s.growth()
	}
	return w.visitSpliced(child, splices, from, to, yield)
}

// visitSpliced is visit for a subtree as it is after some splices. It undoes them on the range, last one
// first, and divides the range at those that are inside it.
func (w *walker) visitSpliced(r ref, splices []splice, from, to int, yield func(Item) bool) bool {
	w.c.r.work += len(splices) / 4
	for i := len(splices) - 1; i >= 0 && from < to; i-- {
		s, earlier := &splices[i], splices[:i]
		next := s.rank + s.inserted() // the rank of the first item behind s
		switch {
		case to <= s.rank:
		case from >= next:
			from, to = from-s.growth(), to-s.growth()
		case w.backward:
			return w.visitSpliced(r, earlier, s.rank+s.remove, to-s.growth(), yield) &&
				w.visitInserted(r, earlier, s, yield) && w.visitSpliced(r, earlier, from, s.rank, yield)
		default:
			return w.visitSpliced(r, earlier, from, s.rank, yield) &&
				w.visitInserted(r, earlier, s, yield) && w.visitSpliced(r, earlier, s.rank+s.remove, to-s.growth(), yield)
		}
	}
	return w.visit(r, from, to, yield)
}

// visitInserted yields the item that s inserts, if any, in a subtree as it is after the earlier splices.
func (w *walker) visitInserted(r ref, earlier []splice, s *splice, yield func(Item) bool) bool {
	if !s.patchesOld() {
		return !s.inserts || w.emit(s.result(Item{}), yield)
	}
	w.patches = append(w.patches, *s)
	continues := w.visitSpliced(r, earlier, s.rank, s.rank+1, yield)
	w.patches = w.patches[:len(w.patches)-1]
	return continues
}

// maxReadAhead limits the pages that are requested before they are known to be needed.
const maxReadAhead = 32

// readAhead requests the leaves below n that hold the next so many items, starting at item i, if that one is
// missing.
func (c *Collection) readAhead(n *node, i, step, items int) {
	if n.level() != 1 || c.r.inMemory(c, n.ref(i)) || c.r.lost[n.ref(i).id] {
		return
	}
	for left := maxReadAhead * c.r.Cache.PageBytes; i >= 0 && i < n.len() && items > 0; i += step {
		leaf := n.ref(i)
		if left -= leaf.bytes; left < 0 {
			return
		}
		if items -= leaf.count; !c.r.inMemory(c, leaf) && !c.r.lost[leaf.id] {
			c.r.request(c, leaf)
		}
	}
}
