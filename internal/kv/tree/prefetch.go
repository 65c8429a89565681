package tree

import "slices"

// Loads returns how often a long run has waited for pages.
func (r *Reader) Loads() int { return r.loads }

// Prefetch reads the pages on the paths to some keys of tree t, with one round trip for each level. Without it, a
// long run waits for each page in turn. Other runs collect their missing pages anyway, so it does nothing there.
func (c *Collection) Prefetch(t int, keys [][]byte) {
	if c.r.Host == nil || c.Len(t) == 0 {
		return
	}
	for batch := range slices.Chunk(keys, maxReadAhead) {
		paths := make([]path, len(batch))
		for i, key := range batch {
			paths[i] = path{key, c.roots[t]}
		}
		c.r.Charge(searchCost * len(paths))
		for len(paths) > 0 {
			c.loadNodes(paths)
			paths = c.descend(paths)
		}
	}
}

// path is a search for a key that has reached a subtree.
type path struct {
	key []byte
	at  ref
}

// loadNodes reads the missing nodes that the paths have reached.
func (c *Collection) loadNodes(paths []path) {
	for _, p := range paths {
		if !c.r.inMemory(c, p.at) && !slices.Contains(c.r.Missing, Page{c.tree, p.at.id}) {
			c.r.request(c, p.at)
		}
	}
	if len(c.r.Missing) > 0 {
		c.r.loadMissing()
	}
}

// descend moves the paths down one level. It drops those that end at a leaf or at a page that is still missing.
func (c *Collection) descend(paths []path) []path {
	deeper := paths[:0]
	for _, p := range paths {
		if !c.r.inMemory(c, p.at) {
			continue
		}
		if n := c.node(p.at); !n.leaf() {
			deeper = append(deeper, path{p.key, n.ref(n.childFor(p.key))})
		}
	}
	return deeper
}
