package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// A mark makes a copy dirty in a partition (dirty region log). It takes the place of many notes: it says
// that the copy may lack anything there. It ends by comparison with a copy that vouches, or of all copies.
// That must have begun after the mark was made: digests from before it prove nothing.

// Pass is one search through the partitions for notes that can become marks. It takes as many steps
// as it needs, and tries each partition once.
//
// If each step began from the front, it would try the same partitions in vain, as long as the
// servers which hold their records are away. It would never come to those behind them.
type Pass struct {
	at    int64 // steady milliseconds: nothing is searched before
	tried reqtable.PartitionSet
}

// SearchAnew begins the search for notes that can become marks from the front, and at once: keys that
// waited for a server are free, or a server that holds records is back.
func (c *Hints) SearchAnew() { c.Pass = Pass{} }

// retry has the search look at a partition again, and at once: some of its notes may be able to
// become a mark now.
func (t *Pass) retry(p kv.Partition) {
	t.at = 0
	t.tried.Remove(p)
}

const (
	// passMillis is how long the next search waits after one that found no more.
	passMillis = 100
	// maxCollapses limits the partitions whose notes become marks in one step, because clients wait
	// meanwhile.
	maxCollapses = 8
)

// CollapseLargest turns notes into marks, beginning with the partition where that makes most room.
// It ends when the table is no longer crowded, or when it has done enough for one step.
//
// An entry stays if the copy that is to remain unmarked does not hold its record (see keeper). That
// copy must be connected, for one that is away may come back with another volume.
//
// Entries that stay can't fill the memory. If a connected and unmarked copy takes the write, the
// entry can become a mark once that copy has confirmed it. If there is no such copy, Reserve
// refuses writes when the table is too large.
func (c *Hints) CollapseLargest() {
	if c.Time.MonoMillis < c.Pass.at || c.Failed {
		return
	}
	for n := 0; n < maxCollapses; n++ {
		p, found := c.largestUntried()
		if !found {
			c.Pass = Pass{at: c.Time.MonoMillis + passMillis}
			return
		}
		c.Pass.tried.Add(p)
		c.collapse(p)
		if !c.OverBudget() {
			c.Pass = Pass{}
			return
		}
	}
}

// largestUntried returns the partition with the most entries that some copy holds, among those that
// this search has not tried and that have a keeper.
func (c *Hints) largestUntried() (p kv.Partition, found bool) {
	most := 0
	for i := range kv.Partition(kv.Partitions) {
		if n := c.Table.PartHeld(i); n > most && !c.Pass.tried.Has(i) && c.keeper(i) != 0 {
			p, most = i, n
		}
	}
	return p, most != 0
}

// keeper returns the copy that stays unmarked when the partition's notes become marks, as a set of
// one. Of the copies that are connected and unmarked it is the one that is owed the fewest entries.
// If there is none, the set is empty, and the notes must stay: without an unmarked copy, nobody
// could tell what was deleted from what a copy has missed.
func (c *Hints) keeper(p kv.Partition) reqtable.Copies {
	clean, least := c.Peers.CleanReady(p), -1
	for i := range c.AllCopies(p).All() {
		if clean.Has(i) && (least < 0 || c.Table.Owed(p, i) < c.Table.Owed(p, least)) {
			least = i
		}
	}
	if least < 0 {
		return 0
	}
	return 1 << least
}

// collapse ends the partition's entries that its keeper holds, and marks the copies that are owed
// them. Both happen in one step of the journal. So after a crash it has either the notes or the
// marks.
func (c *Hints) collapse(p kv.Partition) {
	keeper, owed, n := c.keeper(p), reqtable.Copies(0), 0
	for e := range c.Table.All(p) {
		if c.collapses(e, keeper) {
			owed |= e.Owed &^ keeper
			n++
		}
	}
	if n == 0 {
		return
	}
	if n == c.Table.PartLen(p) {
		c.dropPartition(p)
	} else {
		c.dropHeld(p, keeper)
	}
	c.Partitions.Generation++
	for i := range c.AllCopies(p).All() {
		if owed.Has(i) {
			c.mark(c.Peers.ServerOf(p, i), p)
		}
	}
	c.Partitions.EndSeq[p] = c.Journal.Seq
	c.Partitions.Unprove(p)
	c.Counts.Collapsed += uint64(n)
	c.Event(step.Event{Kind: step.EventCollapsed, Partition: p, N: int64(n)})
}

// collapses reports whether a mark can take the entry's place. The keeper has to hold the record.
// And nobody may be busy with the key: what is under way could leave a note of an older version.
func (c *Hints) collapses(e *reqtable.Slot, keeper reqtable.Copies) bool {
	return e.Acked&keeper != 0 && !c.Busy(e.Hash)
}

// dropPartition ends all entries of a partition.
func (c *Hints) dropPartition(p kv.Partition) {
	for e := range c.Table.All(p) {
		c.uncount(e)
	}
	c.Table.Drop(p)
	c.dropAllRows(p)
}

// dropHeld ends those entries of a partition that marks take the place of.
func (c *Hints) dropHeld(p kv.Partition, keeper reqtable.Copies) {
	for e := range c.Table.All(p) {
		if c.collapses(e, keeper) {
			c.uncount(e)
			c.Table.Remove(e)
		}
	}
	c.dropAllRows(p)
	c.Table.Compact(p)
}

// mark makes the copy on server s dirty in a partition, with the present generation.
func (c *Hints) mark(s *peers.Server, p kv.Partition) {
	s.SetDirty(p, c.Partitions.Generation)
	c.Partitions.Vain.Remove(p)
	c.Journal.Put(c.Journal.NumberedKey(rows.DirtyRows, uint16(s.Number), uint16(p)), binary.LittleEndian.AppendUint64(c.Journal.NumBuf[:0], c.Partitions.Generation))
}

// MarkDirty marks one copy: it may lack anything from now on.
func (c *Hints) MarkDirty(s *peers.Server, p kv.Partition) {
	c.Partitions.Generation++
	c.mark(s, p)
}

// Release forgets what a copy is owed that leaves the partition. Those that stay are owed nothing. Any
// others are marked in the place of their notes.
func (c *Hints) Release(s *peers.Server, p kv.Partition, stay reqtable.Copies) {
	if n := c.Table.PartLen(p); n > 0 {
		for copy := range (c.AllCopies(p) &^ stay).All() {
			c.MarkDirty(c.Peers.ServerOf(p, copy), p)
		}
		c.dropPartition(p)
		c.Counts.Collapsed += uint64(n)
	}
	c.unmark(s, p)
}

// HasCollapsible reports whether some notes of a partition could become marks. It is for tests.
func (c *Hints) HasCollapsible(p kv.Partition) bool {
	keeper := c.keeper(p)
	for e := range c.Table.All(p) {
		if c.collapses(e, keeper) {
			return true
		}
	}
	return false
}

// MarkAllDirty marks all partitions of a server, because nothing is known of its volume: it is another
// one, or an older state of it, or the router has just adopted the server. It returns the number of
// partitions that have lost their last unmarked copy by that.
func (c *Hints) MarkAllDirty(s *peers.Server) (lost int) {
	c.Partitions.Generation++
	n := 0
	for p, copy := range c.Places.PartitionsOf(s.Number) {
		n++
		clean := !s.IsDirty(p)
		c.mark(s, p)
		c.distrustNotes(p, copy)
		if clean && c.Peers.DirtyCopies(p) == c.AllCopies(p) {
			lost++
		}
	}
	c.Distrusted(s)
	c.Event(step.Event{Kind: step.EventDirty, Server: s.Number, N: int64(n)})
	return lost
}

// RestoreDirty takes a mark as the journal had it at the router's start. k is the row's key without
// its first byte. It reports whether the row is valid.
func (c *Hints) RestoreDirty(k, b []byte) bool {
	if len(k) != 4 || len(b) != 8 || binary.BigEndian.Uint16(k) >= placement.MaxServers || binary.BigEndian.Uint16(k[2:]) >= kv.Partitions {
		return false
	}
	generation := binary.LittleEndian.Uint64(b)
	c.Peers.At(placement.Server(binary.BigEndian.Uint16(k))).SetDirty(kv.Partition(binary.BigEndian.Uint16(k[2:])), generation)
	c.Partitions.Generation = max(c.Partitions.Generation, generation)
	return true
}
