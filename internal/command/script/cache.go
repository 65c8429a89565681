package script

// Cache has the scripts that EVALSHA can call. Those of SCRIPT LOAD stay: a client that has loaded
// them need not expect to do it again. When the sources are longer than the limit together, it
// forgets the one that was called least recently of the others.
type Cache struct {
	limit  int
	size   int
	loaded int // the part of size that stays
	known  map[string]*cached
	calls  int64
}

type cached struct {
	script *Script
	called int64 // the number of its latest call
	loaded bool  // it stays
}

// CacheBytes is how many bytes of sources a Cache keeps. What was compiled takes some 20 times as
// much memory.
const CacheBytes = 4 << 20

// NewCache returns an empty cache for so many bytes of sources.
func NewCache(limit int) *Cache { return &Cache{limit: limit, known: map[string]*cached{}} }

// Find returns a script by its SHA1 in lower case, or nil.
func (c *Cache) Find(sha string) *Script {
	k := c.known[sha]
	if k == nil {
		return nil
	}
	c.calls++
	k.called = c.calls
	return k.script
}

// Add keeps a script for a while.
func (c *Cache) Add(s *Script) {
	if c.Find(s.SHA) != nil {
		return
	}
	c.calls++
	c.known[s.SHA] = &cached{script: s, called: c.calls}
	c.size += s.Size
	for c.size > c.limit && c.forget() {
	}
}

// Load keeps a script until Flush. It is false if there is no room, because those that stay take the
// whole limit.
func (c *Cache) Load(s *Script) bool {
	c.Add(s)
	k := c.known[s.SHA]
	if !k.loaded && c.loaded+s.Size <= c.limit {
		k.loaded = true
		c.loaded += s.Size
	}
	return k.loaded
}

// forget drops the script that was called least recently, of those that need not stay. The latest
// one is never dropped. It is false if there is none.
func (c *Cache) forget() bool {
	var oldest *cached
	for _, k := range c.known {
		if !k.loaded && k.called < c.calls && (oldest == nil || k.called < oldest.called) {
			oldest = k
		}
	}
	if oldest == nil {
		return false
	}
	delete(c.known, oldest.script.SHA)
	c.size -= oldest.script.Size
	return true
}

// Len returns how many scripts it has.
func (c *Cache) Len() int { return len(c.known) }

// Flush forgets all scripts.
func (c *Cache) Flush() {
	clear(c.known)
	c.size, c.loaded = 0, 0
}
