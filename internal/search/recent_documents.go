package search

import (
	"sync"

	"github.com/distributedstorage/ds/internal/command"
)

// recentOverhead is the memory of a document and its entry in a map, without the key and the content.
const recentOverhead = 160

// recentDocuments caches the documents that have changed lately. A key that is rewritten in every round trip has
// left the version of the cut when a request reads it, but the cache has that version.
type recentDocuments struct {
	generationBytes int64

	mu struct {
		sync.Mutex
		newer, older map[string]*command.Document
		newerBytes   int64
	}
}

func (c *recentDocuments) add(key string, d *command.Document) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.newerBytes > c.generationBytes {
		c.rotateLocked()
	}
	if c.mu.newer == nil {
		c.mu.newer = map[string]*command.Document{}
	}
	if replaced := c.mu.newer[key]; replaced != nil {
		c.mu.newerBytes -= measureRecent(key, replaced)
	}
	c.mu.newer[key] = d
	c.mu.newerBytes += measureRecent(key, d)
}

func measureRecent(key string, d *command.Document) int64 {
	return int64(recentOverhead + len(key) + len(d.Content))
}

// get returns the latest document that was added for a key, or nil.
func (c *recentDocuments) get(key string) *command.Document {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d := c.mu.newer[key]; d != nil {
		return d
	}
	return c.mu.older[key]
}

// rotate drops the older generation.
func (c *recentDocuments) rotate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rotateLocked()
}

func (c *recentDocuments) rotateLocked() {
	c.mu.older = c.mu.newer
	c.mu.newer = nil
	c.mu.newerBytes = 0
}
