package tree

import "github.com/distributedstorage/ds/internal/kv"

// Cache holds recently used pages and paged collections, and the checkpoints in progress. It needs no
// invalidation: pages are immutable, and a collection is compared with its record before each use.
//
// It evicts with the CLOCK algorithm: the entries form a ring, and the hand passes over those that were used
// since its last visit.
type Cache struct {
	Config
	// NewID returns an ID above all earlier ones.
	NewID func() ID
	// NewRecordID does the same for a new page of a tree, or with 0 for a new tree. It may skip some IDs.
	NewRecordID func(tree ID) ID
	// Heap learns of a long item before the log and a leaf each copy it.
	Heap kv.Heap

	entries   map[ID]*entry // by page or tree
	hand      *entry        // the next candidate for eviction; nil if the cache is empty
	bytes     int
	points    map[ID]*Checkpoint // by tree
	evictable int64              // see AllowEviction

	pins, pinnedBytes int // of the entries that are pinned
}

// entry is a cached page or collection.
type entry struct {
	page       *node
	collection *Collection
	used       bool
	pinned     bool // see Collection.deferFit
	id         ID
	bytes      int
	prev, next *entry
}

// entryBytes is the memory of an entry and of its slot in the map.
const entryBytes = 96

// NewCache returns an empty cache.
func NewCache(cfg Config, newID func() ID) *Cache {
	anyID := func(ID) ID { return newID() }
	return &Cache{Config: cfg, NewID: newID, NewRecordID: anyID, entries: map[ID]*entry{}, points: map[ID]*Checkpoint{}}
}

// Memory returns an estimate of the cache's size in bytes.
func (c *Cache) Memory() int { return c.bytes }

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

// keep returns the entry of an ID, with a new size. It creates the entry if necessary, and evicts others
// until the cache is within its budget.
func (c *Cache) keep(id ID, bytes int) *entry {
	e := c.entries[id]
	if e == nil {
		e = &entry{id: id}
		if c.entries[id] = e; c.hand == nil {
			c.hand, e.prev = e, e
		}
		e.prev, e.next = c.hand.prev, c.hand
		e.prev.next, e.next.prev = e, e
	}
	bytes += entryBytes
	if e.pinned {
		c.pinnedBytes += bytes - e.bytes
	}
	c.bytes, e.bytes = c.bytes+bytes-e.bytes, bytes
	c.evictExcess(e)
	return e
}

// Resize sets CacheBytes, and evicts the entries that exceed it.
func (c *Cache) Resize(bytes int) {
	c.CacheBytes = bytes
	c.evictExcess(nil)
}

// evictExcess evicts entries, except e and the pinned ones, until the cache is within its budget.
func (c *Cache) evictExcess(e *entry) {
	for c.bytes > c.CacheBytes && len(c.entries) > 1+c.pins {
		if h := c.hand; h.used || h.pinned || h == e {
			h.used, c.hand = false, h.next
		} else {
			c.Evict(h.id)
		}
	}
}

// Evict removes a page, or the collection of a tree.
func (c *Cache) Evict(id ID) {
	e := c.entries[id]
	if e == nil {
		return
	}
	if e.pinned {
		c.unpin(id)
	}
	delete(c.entries, id)
	c.bytes -= e.bytes
	e.prev.next, e.next.prev = e.next, e.prev
	switch {
	case len(c.entries) == 0:
		c.hand = nil
	case c.hand == e:
		c.hand = e.next
	}
}

// pinnedDivisor limits the pinned entries to this fraction of the cache.
const pinnedDivisor = 2

// pin keeps a collection in the cache, and reports whether there is room for that.
func (c *Cache) pin(open *Collection) bool {
	c.keepCollection(open)
	e := c.entries[open.tree]
	if !e.pinned {
		e.pinned, c.pins, c.pinnedBytes = true, c.pins+1, c.pinnedBytes+e.bytes
	}
	return c.pinnedBytes <= c.CacheBytes/pinnedDivisor
}

func (c *Cache) unpin(tree ID) {
	if e := c.entries[tree]; e != nil && e.pinned {
		e.pinned, c.pins, c.pinnedBytes = false, c.pins-1, c.pinnedBytes-e.bytes
	}
}

// Pinned returns the number of collections whose long runs have deferred a checkpoint.
func (c *Cache) Pinned() int { return c.pins }

func (c *Cache) page(id ID) *node {
	e := c.entries[id]
	if e == nil {
		return nil
	}
	e.used = true
	return e.page
}

func (c *Cache) keepPage(id ID, n *node) { c.keep(id, n.memory()).page = n }

// demote makes an entry the next candidate for eviction. So the backlog of a queue takes only free space, and
// does not replace the pages of other keys.
func (c *Cache) demote(id ID) {
	if e := c.entries[id]; e != nil {
		c.hand, e.used = e, false
	}
}

// Peek returns a cached page, or nil. The caller must not modify it.
func (c *Cache) Peek(id ID) []byte {
	if e := c.entries[id]; e != nil && e.page != nil {
		return e.page.buf
	}
	return nil
}

func (c *Cache) collection(tree ID) *Collection {
	e := c.entries[tree]
	if e == nil {
		return nil
	}
	e.used = true
	return e.collection
}

func (c *Cache) keepCollection(open *Collection) {
	open.cachedBytes = open.memory()
	c.keep(open.tree, open.cachedBytes).collection = open
}

// resizeCollection accounts for the growth of a collection, if it is the cached one.
func (c *Cache) resizeCollection(open *Collection) {
	if open.memory() == open.cachedBytes { // as after most splices
		return
	}
	if e := c.entries[open.tree]; e != nil && e.collection == open {
		c.keepCollection(open)
	}
}

// memory estimates the size of a paged collection in bytes.
func (c *Collection) memory() int {
	return cap(c.value) + len(c.dirty)*c.r.Cache.PageBytes + c.largeBytes + 256
}
