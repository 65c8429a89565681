package tree

// Cache holds recently used pages and paged collections, and the checkpoints in progress. It needs no
// invalidation: pages are immutable, and a collection is compared with its record before each use.
//
// It has two generations. When the young one reaches half the budget, it replaces the old one.
type Cache struct {
	Config
	// NewID returns a new ID. Within one step of the core, the IDs are consecutive.
	NewID func() ID

	young, old generation
	points     map[ID]*Checkpoint // by tree
	evictable  int64              // see AllowEviction
}

type generation struct {
	pages       map[ID]*node
	collections map[ID]*Collection
	bytes       int
}

func newGeneration() generation {
	return generation{pages: map[ID]*node{}, collections: map[ID]*Collection{}}
}

// NewCache returns an empty cache.
func NewCache(cfg Config, newID func() ID) *Cache {
	return &Cache{Config: cfg, NewID: newID, young: newGeneration(), points: map[ID]*Checkpoint{}}
}

// Memory returns an upper estimate of the cache's size in bytes.
func (c *Cache) Memory() int { return c.young.bytes + c.old.bytes }

// AllowEviction sets the bytes of pages that maxmemory eviction may delete with their keys. Servers propose
// keys by the length of their records, so they propose too many paged collections.
func (c *Cache) AllowEviction(bytes int64) { c.evictable = bytes }

// AdmitEviction reports whether a paged record may still be evicted, and counts its pages as freed.
func (c *Cache) AdmitEviction(value []byte) bool {
	if c.evictable <= 0 {
		return false
	}
	c.evictable -= Bytes(value) + int64(len(value))
	return true
}

func (c *Cache) charge(bytes int) {
	if c.young.bytes += bytes; c.young.bytes > c.CacheBytes/2 {
		c.old, c.young = c.young, newGeneration()
	}
}

func (c *Cache) page(id ID) *node {
	n := c.young.pages[id]
	if n == nil {
		if n = c.old.pages[id]; n != nil {
			c.keepPage(id, n)
		}
	}
	return n
}

func (c *Cache) keepPage(id ID, n *node) {
	c.young.pages[id] = n
	c.charge(n.memory())
}

// Peek returns a cached page, or nil. The caller must not modify it.
func (c *Cache) Peek(id ID) []byte {
	for _, n := range [...]*node{c.young.pages[id], c.old.pages[id]} {
		if n != nil {
			return n.buf
		}
	}
	return nil
}

// Evict removes a page that is garbage.
func (c *Cache) Evict(id ID) {
	if n := c.young.pages[id]; n != nil {
		c.young.bytes = max(0, c.young.bytes-n.memory())
		delete(c.young.pages, id)
	}
	delete(c.old.pages, id)
}

func (c *Cache) collection(tree ID) *Collection {
	open := c.young.collections[tree]
	if open == nil {
		if open = c.old.collections[tree]; open != nil {
			c.keepCollection(open)
		}
	}
	return open
}

func (c *Cache) keepCollection(open *Collection) {
	c.young.collections[open.tree] = open
	c.charge(cap(open.value) + len(open.dirty)*c.PageBytes + 256)
}

// Forget removes a tree's collection from the cache.
func (c *Cache) Forget(tree ID) {
	delete(c.young.collections, tree)
	delete(c.old.collections, tree)
}
