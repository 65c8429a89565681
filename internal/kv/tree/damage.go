package tree

// A collection is damaged if one of its pages is lost with all replicas. The functions in this file need a
// long run.

// CountLostPages returns the number of pages that a record names, directly or through other pages, and that
// do not exist. It bypasses the cache, which may still hold a lost page.
func (r *Reader) CountLostPages(value []byte) int {
	if Of(value) == 0 {
		return 0
	}
	r.RequireLongRun()
	h := decodeHeader(value)
	r.damaged, r.lost = h.tree, map[ID]bool{}
	return r.countLost(&Collection{r: r, tree: h.tree}, h.roots[:])
}

func (r *Reader) countLost(c *Collection, refs []ref) (lost int) {
	for len(refs) > 0 {
		clear(r.held)
		for ; len(refs) > 0 && r.MissingBytes < maxReadAhead*r.Cache.PageBytes; refs = refs[1:] {
			if refs[0].count > 0 {
				r.request(c, refs[0])
			}
		}
		if len(r.Missing) == 0 {
			break
		}
		r.Host.ReadPages(r)
		var children []ref
		for _, page := range r.Missing {
			n := r.held[page.ID]
			if n == nil {
				lost++
			}
			for i := 0; n != nil && !n.leaf() && i < n.len(); i++ {
				children = append(children, n.ref(i))
			}
		}
		r.Missing, r.MissingBytes = r.Missing[:0], 0
		lost += r.countLost(c, children)
	}
	return lost
}

// OpenDamaged is like OpenSnapshot, but the items in lost pages appear absent until CloseAll.
func (r *Reader) OpenDamaged(value []byte) *Collection {
	r.RequireLongRun()
	r.damaged, r.lost = Of(value), map[ID]bool{}
	return r.OpenSnapshot(value)
}

// ExpectsLoss reports whether the run continues if a page of the tree is lost.
func (r *Reader) ExpectsLoss(tree ID) bool { return tree == r.damaged }
