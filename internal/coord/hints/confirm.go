package hints

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// ConfirmEntry takes a copy's word that it has h, or a newer record, on its disk. If the copy was
// owed the key's entry, the note ends for it, and paid is true. If no copy is owed the entry any
// more, it is removed.
//
// If the entry is newer than h, nothing changes: a copy that has version 1 is still owed version 2.
// The word must come from the server's present session (invariant 5).
func (c *Hints) ConfirmEntry(db kv.DB, hash kv.Hash, key []byte, copy int, h kv.Head) (paid bool) {
	var slot reqtable.Slot
	s := c.Table.Find(db, hash, key, &slot)
	paid, over := c.confirm(s, copy, h)
	if over {
		c.dropEntry(s)
	}
	return paid
}

// confirm is ConfirmEntry without the end of the entry. over means that no copy is owed it any more.
func (c *Hints) confirm(s *reqtable.Slot, copy int, h kv.Head) (paid, over bool) {
	if s == nil || s.Head.Newer(h) || c.Failed {
		return false, false
	}
	bit, srv := reqtable.Copies(1)<<copy, c.Peers.ServerOf(s.Hash.Partition(), copy)
	if s.Acked&bit == 0 {
		c.setHeld(s, s.Acked|bit)
		c.Pass.retry(s.Hash.Partition())
	}
	if paid = c.setOwed(s, s.Owed&^bit); paid {
		c.assertPaid(s, srv)
		c.Peers.ProveApplied(srv)
		if s.Owed == 0 {
			c.Counts.paid++
			return true, true
		}
		c.putEntry(s)
	}
	c.shrink(s)
	return paid, false
}

// ConfirmPage takes a copy's word that it has a page of records on its disk, and ends their notes as
// ConfirmEntry does. The records are those of a Fill, in the order of a listing.
//
// Rows of the journal have the same order. So those of the notes are deleted as a range, which
// costs the journal next to nothing.
func (c *Hints) ConfirmPage(p kv.Partition, copy int, page []byte) {
	var e wire.Entry
	var slot reqtable.Slot
	var first, last []byte
	kinds := []byte{rows.EntryRows}
	for _, rest, _, ok := wire.NextRecord(page, &e); ok; _, rest, _, ok = wire.NextRecord(rest, &e) {
		s := c.Table.Find(e.DB, kv.HashKey(e.DB, e.Key), e.Key, &slot)
		paid, over := c.confirm(s, copy, e.Head)
		if paid {
			c.Event(step.Event{Kind: step.EventEarlyCorrection, Server: c.Peers.ServerOf(p, copy).Number, DB: e.DB, Partition: p})
		}
		if over {
			if last = append(last[:0], c.EntryKey(s)[1:]...); first == nil {
				first = bytes.Clone(last)
			}
			if s.Record && len(kinds) == 1 {
				kinds = append(kinds, rows.ValueRows)
			}
			c.remove(s)
		}
	}
	if first != nil {
		c.dropRows(kinds, p, first, append(last, 0))
	}
}

// dropRows deletes the rows of these kinds from one key up to another, except those of entries that
// are still in the table. The keys lack the first byte. It deletes the ranges between the rows that
// stay: one delete for each row could be too much for one step.
func (c *Hints) dropRows(kinds []byte, p kv.Partition, from, end []byte) {
	var kept [][]byte
	for e := range c.Table.All(p) {
		if key := c.EntryKey(e)[1:]; bytes.Compare(key, from) >= 0 && bytes.Compare(key, end) < 0 {
			kept = append(kept, bytes.Clone(key))
		}
	}
	slices.SortFunc(kept, bytes.Compare)
	for _, kind := range kinds {
		c.Journal.DelBetween(kind, from, end, kept)
	}
	c.Partitions.EndSeq[p] = c.Journal.Seq
}

// dropAllRows is dropRows for a whole partition.
func (c *Hints) dropAllRows(p kv.Partition) {
	c.dropRows([]byte{rows.EntryRows, rows.ValueRows}, p, rows.FirstOf(p), rows.FirstOf(p+1))
}

// dropEntry removes an entry from the table and the journal: no copy is owed it any more, or its
// database was flushed. The caller counts which of the two it was.
func (c *Hints) dropEntry(s *reqtable.Slot) {
	c.Journal.Del(c.EntryKey(s))
	if s.Record {
		c.Journal.Del(c.ValueKey(s))
	}
	c.Partitions.EndSeq[s.Hash.Partition()] = c.Journal.Seq
	c.remove(s)
}

// remove removes an entry from the table, but not from the journal.
func (c *Hints) remove(s *reqtable.Slot) {
	c.uncount(s)
	// a payment may have brought a copy what the others have forgotten, such as a delete
	c.Partitions.Unprove(s.Hash.Partition())
	c.Table.Remove(s)
	c.Partitions.Soon = c.Partitions.Soon || c.Table.Len() == 0
}

// uncount takes an entry that ends out of every count that it is in.
func (c *Hints) uncount(s *reqtable.Slot) {
	c.Counts.Used -= EntrySize(s, len(c.Table.Key(s)))
	c.Count(s, -1)
	c.setOwed(s, 0)
}

// OwedStill reports whether a copy that has confirmed held is owed an entry which is no newer than
// that.
//
// It is asked when the confirmation was not synced, for such a one can't end a note. But the note
// must not stay as it is either. Say that the note is of version 1 and the copy has confirmed
// version 2. An entry has to be the newest version that was acknowledged. So the caller notes
// version 2 in its place.
func (c *Hints) OwedStill(o *copies.Write, copy int, held kv.Head) bool {
	var slot reqtable.Slot
	e := c.Table.Find(o.DB, o.Hash, o.Key, &slot)
	return e != nil && e.Owed.Has(copy) && !e.Head.Newer(held)
}

// assertPaid checks invariant 5 when a note ends as paid.
func (c *Hints) assertPaid(e *reqtable.Slot, s *peers.Server) {
	f := &c.Peers.FrameIn
	held := f.Type == wire.ApplyReply && (f.Code == wire.Flushed || !e.Head.Newer(f.Head)) || f.Type == wire.FillReply && f.Code == wire.FillWhole
	if c.Peers.Speaker != s || f.NoSync || s.Phase != peers.SessionReady || !held {
		step.InvariantViolated(5, "the note of version %v ends on frame %d with version %v", e.Head.Version, f.Type, f.Head.Version)
	}
}
