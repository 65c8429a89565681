package tree

import "bytes"

// spliceTree applies a splice to its tree, and adjusts the tree's height.
func (c *Collection) spliceTree(s *splice) {
	c.splices++
	if s.isPatch {
		c.patches++
	}
	root := &c.roots[s.tree]
	if c.isAppend(s) {
		c.ceilings[s.tree].set(s.item.Key)
		if !s.isPatch && c.appendInPlace(root, &s.item) {
			return
		}
	}
	if root.count == 0 {
		root.id = c.addNode(c.emptyLeaf(s.tree))
	}
	if root.count == 1 && s.growth() < 0 { // copy-on-write would copy the item only to remove it
		if n := c.node(*root); n != nil && n.leaf() {
			c.freePage(root.id, len(n.buf))
			*root = ref{}
			return
		}
	}
	if c.tree != 0 && c.leafToKeep(*root, *s) != nil {
		c.growRoot(root)
	}
	grewAt := -1
	if s.remove > 1 {
		c.removeRange(root, s.rank, s.rank+s.remove)
	} else {
		grewAt = c.spliceItem(root, *s)
	}
	c.shrinkRoot(root)
	for c.tree != 0 && root.id&unwritten != 0 && c.node(*root).overfull(c.r.Cache.PageBytes) {
		c.splitChild(c.growRoot(root), 0, grewAt)
		grewAt = -1
	}
}

// emptyLeaf returns the first node of tree t.
func (c *Collection) emptyLeaf(t int) *node {
	if c.leaves == nil {
		return newNode(0)
	}
	n := &c.leaves[t]
	n.decode(append(n.buf[:0], 0))
	return n
}

// growRoot makes a root, which must be in memory, the only child of a new one.
func (c *Collection) growRoot(root *ref) *node {
	above := newNode(c.node(*root).level() + 1)
	above.insert(0, Item{Value: root.append(nil)})
	root.id = c.addNode(above)
	return above
}

// leafToKeep returns the node of r if it is a leaf at one of whose ends s inserts an item that does not fit.
// That item gets a new leaf, so a push neither copies nor rewrites the long item beside it.
func (c *Collection) leafToKeep(r ref, s splice) *node {
	if s.remove > 0 || r.count == 0 || s.rank != 0 && s.rank != r.count {
		return nil
	}
	n := c.node(r)
	if n == nil || !n.leaf() || len(n.buf)+len(s.item.Key)+len(s.item.Value) <= c.r.Cache.PageBytes {
		return nil
	}
	return n
}

// addLeaf puts the item of s into a new leaf beside kept, the child of item i. It returns the new index.
func (c *Collection) addLeaf(n *node, i int, kept *node, s splice) (at int) {
	c.r.Cache.Heap.MakeRoom(len(s.item.Key) + len(s.item.Value)) // reading kept may have left garbage
	leaf, old := newLeaf(s.result(Item{}), kept, c.r.Cache.PageBytes), n.ref(i)
	added := leaf.refAs(c.addNode(leaf))
	kept.sealed = true
	c.r.Cache.demote(old.id)
	if s.rank == 0 {
		n.setRef(i, added)
		n.insert(i+1, Item{shortestAbove(s.item.Key, kept.item(0).Key), old.append(nil)})
		return i
	}
	n.insert(i+1, Item{shortestAbove(kept.item(kept.len()-1).Key, s.item.Key), added.append(nil)})
	return i + 1
}

func (c *Collection) addNode(n *node) ID {
	if c.dirty = append(c.dirty, n); len(n.buf) > 2*c.r.Cache.PageBytes {
		c.largeBytes += len(n.buf)
	}
	return unwritten | ID(len(c.dirty)-1)
}

// edit returns a node for writing and points r at it (copy-on-write). It returns nil if the page is missing.
func (c *Collection) edit(r *ref) *node {
	n := c.node(*r)
	if n != nil && r.id&unwritten == 0 {
		c.freePage(r.id, len(n.buf))
		n = n.clone()
		r.id = c.addNode(n)
		c.r.work += len(n.buf) / bytesPerUnit
	}
	return n
}

// spliceItem inserts, replaces or removes one item of a subtree. It returns the index at which the subtree's
// root has grown, or -1. Above a missing page the counts still change, so that later splices request the
// pages that they will need.
func (c *Collection) spliceItem(r *ref, s splice) (grewAt int) {
	n, atEnd := c.edit(r), s.rank == 0 || s.rank+s.remove == r.count
	switch r.count += s.growth(); {
	case n == nil:
		return -1
	case n.leaf():
		grewAt = n.spliceLeaf(s)
		r.bytes = len(n.buf)
		return grewAt
	}
	i := 0
	for ; i+1 < n.len(); i++ {
		count := n.countAt(i)
		if s.rank < count || s.rank == count && s.remove == 0 && bytes.Compare(s.item.Key, n.item(i+1).Key) < 0 {
			break
		}
		s.rank -= count
	}
	if n.countAt(i)+s.growth() == 0 {
		c.removeChild(n, i)
		return -1
	}
	// The ends of a queue are in every checkpoint anyway, so a buffer would only copy their items again.
	if !atEnd && n.appendToBuffer(i, s, c.r.Cache.BufferBytes) {
		return -1
	}
	if n.level() == 1 && len(n.buffer(i)) == 0 {
		if kept := c.leafToKeep(n.ref(i), s); kept != nil {
			return c.addLeaf(n, i, kept, s)
		}
	}
	child, growth := c.flushBuffer(n, i)
	at := c.spliceItem(&child, s)
	n.setChild(i, nil, child)
	if c.splitChild(n, i, at); growth+s.growth() < 0 {
		c.merge(n, i)
	}
	switch at {
	case -1:
		return -1
	case 0:
		return i
	}
	return i + 1
}

// removeRange removes the ranks [from, to) from a subtree.
func (c *Collection) removeRange(r *ref, from, to int) {
	n := c.edit(r)
	if r.count -= to - from; n == nil {
		return
	}
	if n.leaf() {
		n.remove(from, to)
		return
	}
	shrunk := -1
	for i := 0; to > 0; {
		count := n.countAt(i)
		switch {
		case from >= count:
			i++
		case from <= 0 && to >= count:
			c.removeChild(n, i)
		default:
			child, _ := c.flushBuffer(n, i)
			c.removeRange(&child, max(from, 0), min(to, count))
			n.setChild(i, nil, child)
			after := n.len() - i - 1
			c.splitChild(n, i, -1)
			shrunk, i = i, n.len()-after
		}
		from, to = from-count, to-count
	}
	if shrunk >= 0 {
		c.merge(n, shrunk)
	}
}

func (c *Collection) removeChild(n *node, i int) {
	c.freeSubtree(n.ref(i), n.level()-1)
	n.remove(i, i+1)
}

// splitChild splits the child of item i, whose buffer must be empty, until no part is overfull.
func (c *Collection) splitChild(n *node, i, grewAt int) {
	r := n.ref(i)
	if r.id&unwritten == 0 || !c.node(r).overfull(c.r.Cache.PageBytes) {
		return
	}
	left := c.node(r)
	right, separator := left.split(grewAt)
	n.setRef(i, left.refAs(r.id))
	n.insert(i+1, Item{separator, right.refAs(c.addNode(right)).append(nil)})
	c.splitChild(n, i+1, -1)
	c.splitChild(n, i, -1)
}

// merge joins the child of item i with a sibling, if it is nearly empty and both fit in a page. That child's
// buffer must be empty.
func (c *Collection) merge(n *node, i int) {
	pageBytes, small := c.r.Cache.PageBytes, c.node(n.ref(i))
	if small == nil || len(small.buf) > pageBytes/4 || n.len() == 1 {
		return
	}
	switch i { // a queue is being drained at this end
	case 0:
		c.readAhead(n, 1, 1, c.Len(0))
	case n.len() - 1:
		c.readAhead(n, i-1, -1, c.Len(0))
	}
	i = min(i, n.len()-2)
	left, right := n.ref(i), n.ref(i+1)
	a, b := c.node(left), c.node(right)
	if a == nil || b == nil || len(a.buf)+len(b.buf)+len(n.item(i+1).Key) > pageBytes*3/4 {
		return
	}
	if a = c.edit(&left); a == nil {
		return
	}
	for j := range b.len() {
		it := b.item(j)
		if j == 0 && !b.leaf() {
			it.Key = n.item(i + 1).Key
		}
		a.insert(a.len(), it)
	}
	c.freePage(right.id, len(b.buf))
	n.setChild(i, joinBuffers(n.buffer(i), n.buffer(i+1), left.count), ref{left.id, left.count + right.count, left.bytes + right.bytes})
	n.remove(i+1, i+2)
}

// shrinkRoot removes roots that have a single child, or no item.
func (c *Collection) shrinkRoot(root *ref) {
	for root.count > 0 {
		n := c.node(*root)
		if n == nil || n.leaf() || n.len() > 1 {
			return
		}
		c.freePage(root.id, len(n.buf))
		*root, _ = c.flushBuffer(n, 0)
	}
	*root = ref{}
}

func (c *Collection) freePage(id ID, bytes int) {
	if id&unwritten == 0 {
		c.freed = append(c.freed, Extent{id, bytes})
	}
}

// freeSubtree records that all pages of a subtree are replaced. It reads no leaf.
func (c *Collection) freeSubtree(r ref, level byte) {
	if level == 0 {
		c.freePage(r.id, r.bytes)
	} else if n := c.node(r); n != nil {
		c.freePage(r.id, len(n.buf))
		c.r.Charge(n.len())
		for i := range n.len() {
			c.freeSubtree(n.ref(i), level-1)
		}
	}
}
