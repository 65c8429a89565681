package tree

import (
	"bytes"
	"slices"
)

// Checkpoint writes the nodes that a prefix of a record's log has changed as new pages. A tree has at most
// one. It ends when a record names its roots (Named), or when none ever will (Dropped).
type Checkpoint struct {
	header          // for the record, once all pages are written; their IDs follow base
	covers  []byte  // the record when the checkpoint began
	nodes   []*node // the pages, until they are written
	sizes   []int   // of the pages, in bytes
	ids     []ID    // of the pages, ascending
	floor   ID      // base of the first checkpoint in a long run's chain, or base
	splices int     // in covers

	// Replaced lists the pages that are garbage once a record with the new roots is settled.
	Replaced []Extent
	// Obsolete lists pages that an earlier checkpoint of the same long run wrote and this one replaces. No
	// record names them, so they are garbage at once.
	Obsolete []Extent

	Grows      bool // it holds items that a long run is adding, which no record has been admitted for yet
	Written    bool // all pages are settled
	Held       bool // a long run uses it, so it must not be dropped unless its write fails
	Named      bool // a record that names its roots may have been sent
	Superseded bool // the next checkpoint of a long run has taken over its pages
	Dropped    bool
}

// Tree returns the checkpoint's tree.
func (p *Checkpoint) Tree() ID { return p.tree }

// First reports whether the tree has had no pages so far.
func (p *Checkpoint) First() bool { return baseOf(p.covers) == 0 }

// Header returns the header of the record when the checkpoint began.
func (p *Checkpoint) Header() []byte { return bytes.Clone(Header(p.covers)) }

// Chained reports whether the checkpoint has taken over pages of earlier ones.
func (p *Checkpoint) Chained() bool { return p.floor != p.base }

// Len returns the number of pages.
func (p *Checkpoint) Len() int { return len(p.sizes) }

// Extent returns the ID and the size of page i.
func (p *Checkpoint) Extent(i int) Extent { return Extent{p.Page(i).ID, p.sizes[i]} }

// Page returns the name of page i.
func (p *Checkpoint) Page(i int) Page { return Page{p.tree, p.ids[i]} }

// Content returns page i of a checkpoint that is not written yet. The caller must not modify it.
func (p *Checkpoint) Content(i int) []byte { return p.nodes[i].buf }

func (p *Checkpoint) node(id ID) *node {
	if p == nil || id <= p.base || p.nodes == nil {
		return nil
	}
	if i, found := slices.BinarySearch(p.ids, id); found {
		return p.nodes[i]
	}
	return nil
}

// swap returns the record with the checkpoint's roots in place of the log entries that it covers.
func (p *Checkpoint) swap(value []byte) []byte {
	if baseOf(value) == p.base {
		return value
	}
	return append(p.append(nil), value[len(p.covers):]...)
}

// swapShared is like p.swap, but returns the cached collection's record if that is the result.
func (c *Cache) swapShared(p *Checkpoint, value []byte) []byte {
	open := c.collection(p.tree)
	if open != nil && baseOf(open.value) == p.base && baseOf(value) != p.base &&
		bytes.Equal(open.value[headerSize:], value[len(p.covers):]) {
		return slices.Clip(open.value)
	}
	return p.swap(value)
}

// checkpointOf returns the checkpoint in progress for a record. It drops one that covers changes which the
// record lacks, because their write has failed.
func (c *Cache) checkpointOf(value []byte) *Checkpoint {
	p := c.points[Of(value)]
	if p == nil || baseOf(value) == p.base || bytes.HasPrefix(value, p.covers) {
		return p
	}
	c.Drop(p)
	return nil
}

// Drop abandons a checkpoint, unless it has ended. The caller deletes its pages.
func (c *Cache) Drop(p *Checkpoint) {
	if c.points[p.tree] == p {
		delete(c.points, p.tree)
		c.Evict(p.tree)
		p.Dropped = true
	}
}

// DropUnwritten abandons the checkpoint of a tree that is losing its key, if that saves writes.
func (c *Cache) DropUnwritten(tree ID) {
	if p := c.points[tree]; p != nil && !p.Written && !p.Held {
		c.Drop(p)
	}
}

// Finish records that all pages of a checkpoint are settled.
func (c *Cache) Finish(p *Checkpoint) {
	p.Written, p.nodes = true, nil
	if open := c.collection(p.tree); open != nil && !p.Dropped && !p.Held && bytes.HasPrefix(open.value, p.covers) {
		open.value = p.swap(open.value)
	}
}

// Swapped returns a paged record with a truncated log, if a written checkpoint allows that.
func (c *Cache) Swapped(value []byte) ([]byte, bool) {
	p := c.checkpointOf(value)
	if p == nil || !p.Written {
		return nil, false
	}
	return c.swapShared(p, value), true
}

// Shortening reports whether a collection's record is a burst, and has a checkpoint in progress. A batch of
// short items is cheaper to write twice than to wait for.
func (c *Cache) Shortening(value []byte) bool {
	if len(value) <= c.MaxRecordBytes || c.points[Of(value)] == nil {
		return false
	}
	open := c.collection(Of(value))
	return len(value) > c.BatchBytes || open == nil || open.hasFewSplices()
}

// Young returns the ID from which on a tree may have pages that its record does not name yet.
func (c *Cache) Young(tree ID) ID {
	if p := c.points[tree]; p != nil {
		return p.floor
	}
	return c.NewID()
}

// Writing must be called for every paged record that is about to be written. named is the checkpoint whose
// roots the record is the first to name. begun is a new checkpoint, whose pages the caller must write.
func (c *Cache) Writing(value []byte) (named, begun *Checkpoint) {
	if named = c.checkpointOf(value); named != nil {
		if baseOf(value) != named.base {
			return nil, nil
		}
		named.Named = true
		delete(c.points, named.tree)
	}
	r := Reader{Cache: c}
	Run(func() {
		open := r.Open(value)
		if !r.Lacks() && (open.hasLongLog() || open.wastesSpace()) {
			begun = open.checkpoint()
		}
	})
	return named, begun
}

// hasLongLog reports whether a checkpoint is due because the record is costly to write or to open.
func (c *Collection) hasLongLog() bool {
	cfg := &c.r.Cache.Config
	changes := max(len(c.dirty), len(c.freed), c.splices-c.patches/2)
	return len(c.value) > cfg.CheckpointBytes || changes > cfg.CheckpointChanges
}

const (
	// A checkpoint is worth its writes if it frees wasteFactor times as much, or 1/wasteDivisor of the tree.
	wasteFactor, wasteDivisor = 4, 8
	// It must also free 1/minWasteDivisor of a page.
	minWasteDivisor = 4
)

// wastesSpace reports whether a checkpoint is due because of the space of removed items. Their log entries
// are short, and the key may never be written again.
func (c *Collection) wastesSpace() bool {
	freed, written := 0, 0
	for _, page := range c.freed {
		freed += page.Bytes
	}
	for _, n := range c.dirty {
		written += len(n.buf)
	}
	waste := freed - written
	return waste >= max(c.r.Cache.PageBytes/minWasteDivisor, min(wasteFactor*written, int(Bytes(c.value)/wasteDivisor)))
}

// checkpoint assigns a page to every changed node, which is immutable from then on.
func (c *Collection) checkpoint() *Checkpoint {
	cache := c.r.Cache
	p := &Checkpoint{header: header{tree: c.tree, base: cache.NewID()}, covers: slices.Clip(c.value), Replaced: c.freed}
	for t := range c.roots {
		c.freeze(&c.roots[t], p)
	}
	p.roots, p.floor, p.splices = c.roots, p.base, c.splices
	c.dirty, c.freed, c.splices, c.point, c.largeBytes = nil, nil, 0, p, 0
	c.patches, c.lastLength = 0, len(c.value)
	cache.points[c.tree] = p
	cache.keepCollection(c)
	return p
}

func (c *Collection) freeze(r *ref, p *Checkpoint) {
	if r.id&unwritten == 0 {
		return
	}
	n := c.node(*r)
	for i := 0; !n.leaf() && i < n.len(); i++ {
		if child := n.ref(i); child.id&unwritten != 0 {
			c.freeze(&child, p)
			n.setRef(i, child)
		}
	}
	n.trim()
	p.ids = append(p.ids, c.r.Cache.NewRecordID(c.tree))
	r.id, r.bytes, p.nodes = p.ids[len(p.nodes)], n.refAs(0).bytes, append(p.nodes, n)
	p.sizes = append(p.sizes, len(n.buf))
	if c.r.Cache.keepPage(r.id, n); n.sealed {
		c.r.Cache.demote(r.id)
	}
}

// maxSpliceOverhead is the most that a log entry needs beside its item's key and value.
const maxSpliceOverhead = 24

const (
	// longLogFactor is how much longer than a record the log of a long run may grow between checkpoints.
	longLogFactor = 64
	// A router with little memory lowers that limit to 1/longLogShare of its cache, down to minLongLogBytes.
	longLogShare, minLongLogBytes = 16, 512 << 10
)

// LongLogBytes returns the length of the log at which a long run writes a checkpoint.
func (c *Config) LongLogBytes() int {
	return min(longLogFactor*c.MaxRecordBytes, max(minLongLogBytes, c.CacheBytes/longLogShare))
}

// recordLimit returns the length that the run may give the record. A long run gets neither a batch nor a
// burst, because it may change any number of keys.
func (c *Collection) recordLimit() int {
	cfg := &c.r.Cache.Config
	switch {
	case c.r.Host != nil:
		return cfg.MaxRecordBytes
	case c.hasFewSplices():
		return max(cfg.MaxRecordBytes, cfg.BatchBytes, cfg.BurstBytes)
	}
	return max(cfg.MaxRecordBytes, cfg.BatchBytes)
}

// hasFewSplices reports whether the record's log may be a burst: see Config.BurstBytes.
func (c *Collection) hasFewSplices() bool {
	splices := c.splices
	if c.point != nil && c.point.base != baseOf(c.value) {
		splices += c.point.splices
	}
	return splices < c.r.Cache.CheckpointChanges
}

// makeRoom applies backpressure before a splice that adds size bytes to the log. A long run writes a
// checkpoint if one is due. Any other run is aborted if the record would exceed a limit.
func (c *Collection) makeRoom(size int) {
	cfg := &c.r.Cache.Config
	switch {
	case c.r.Host == nil:
		if len(c.value)+size+maxSpliceOverhead > c.recordLimit() || len(c.dirty) > cfg.MaxDirtyNodes {
			Abort()
		}
	case len(c.value) > cfg.LongLogBytes() || len(c.dirty) > cfg.MaxDirtyNodes:
		c.flush()
	}
}

// isCrowded reports whether the record is close to its limits, or costly for a new leader to open.
func (c *Collection) isCrowded() bool {
	return len(c.value) > c.recordLimit()*3/4 || len(c.dirty) > c.r.Cache.MaxDirtyNodes/2
}

// fitRecord is called when a command has changed a paged collection.
func (c *Collection) fitRecord() {
	switch {
	case !c.isCrowded():
	case c.r.Host == nil:
		c.r.crowded = true
	default:
		c.deferFit()
	}
}

// deferFit lets a long run continue with a crowded record, because only its last one is written: see
// Reader.FitRecord. Meanwhile the collection is pinned in the cache, which accounts for its memory and saves
// the next command a replay of the log. If the cache has no room for that, the log is shortened now.
func (c *Collection) deferFit() {
	c.awaitCheckpoint() // a later swap would make each command copy or compare the long log
	if !c.isCrowded() {
		return
	}
	r := c.r
	if r.deferred == nil {
		r.deferred = map[ID]bool{}
	}
	r.deferred[c.tree] = r.deferred[c.tree] || c.added
	hasRoom := r.Cache.pin(c)
	if !hasRoom {
		c.flush()
	}
}

// FitRecord returns a collection's record with a log that is short enough to be written. A long run must call it
// for each record that it has changed, after its last command.
func (r *Reader) FitRecord(value []byte) []byte {
	_, isDeferred := r.deferred[Of(value)]
	if !isDeferred {
		return value
	}
	c := r.Open(value)
	c.flush()
	return slices.Clip(c.value)
}

// awaitCheckpoint makes a long run wait for the checkpoint in progress, and truncates the log that it covers.
func (c *Collection) awaitCheckpoint() {
	if c.point != nil {
		c.r.Host.AwaitCheckpoint(c.point)
		c.value = c.point.swap(c.value)
	}
}

// flush makes a long run write a checkpoint, after the one in progress. No record names that one yet, so the
// new one takes over its pages and its garbage.
func (c *Collection) flush() {
	last := c.point
	c.awaitCheckpoint()
	p := c.checkpoint()
	p.Grows = c.added || c.r.deferred[c.tree]
	delete(c.r.deferred, c.tree)
	c.r.Cache.unpin(c.tree)
	if last != nil {
		freed := p.Replaced
		last.Superseded, p.floor, p.Replaced = true, last.floor, last.Replaced
		for _, page := range freed {
			if page.ID > p.floor {
				p.Obsolete = append(p.Obsolete, page)
			} else {
				p.Replaced = append(p.Replaced, page)
			}
		}
		last.covers, last.Replaced = nil, nil
	}
	c.r.hold(p)
	clear(c.r.held) // a page may be as long as a value, and the servers are about to copy the new ones
	c.r.Host.WriteCheckpoint(p)
	c.value = p.swap(c.value)
	c.r.Cache.resizeCollection(c)
}
