package hints

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Hints is the table of notes (hinted handoff): which copies are owed the newest record of which
// key.
//
// A note is an entry of the table. Each key that some copy is owed has one, even if several copies
// are owed it. The entry says which version that is, which copies are owed it, and which have
// confirmed it. When a copy confirms it, the note ends for that copy. When no copy is owed it any
// more, the entry is removed.
//
// Each entry has a row in the journal, and a second one with the value while there is room for
// that.
type Hints struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers

	Versions
	Table      reqtable.Table
	Counts     Counts
	Partitions Partitions
	Pass       Pass // the search for notes that can become marks

	Flushes  []Flush // the latest of each database
	FlushSeq uint64  // of the journal: all of them are durable once this is synced

	// What the parts above this one are asked and told.
	Busy       func(kv.Hash) bool  // somebody may be busy with a key of this hash
	Emptied    func(kv.DB)         // a database was flushed
	Distrusted func(*peers.Server) // what is under way must not rely on the server: see Forget
}

// Counts counts the table's entries, and what became of the entries since the router's start.
//
// Invariant: made = paid + Flushed + Collapsed + the entries in the table.
type Counts struct {
	made, paid, Flushed, Collapsed uint64 // entries since the start: made, and how they ended

	Owed     uint64 // entries that copies are owed: one that two copies are owed counts twice
	Buffered uint64 // entries that no server has confirmed
	Shrunk   uint64 // entries whose value the journal has let go of

	Used     int64 // bytes of all entries in the journal, see EntrySize
	Waiting  int64 // bytes of entries that no server has confirmed
	Spare    int64 // bytes of values that the journal keeps although a copy has them too
	Reserved int64 // bytes set aside for writes under way, see Reserve
}

// AddHint writes down that the copies in owed lack o's record. o is answered only after the journal
// has synced that.
//
// The key may have an entry already. If that is older, o's record takes its place. If it is newer,
// it stays, and the copies are owed the newer record.
func (c *Hints) AddHint(o *copies.Write, owed, heard reqtable.Copies) {
	if c.Failed {
		o.WaitSeq = rows.Never
		return
	}
	o.Hinted |= owed
	if c.Flushed(o.DB, o.Head.Version) {
		o.WaitSeq = max(o.WaitSeq, c.Flushes[o.DB].Seq)
		return
	}
	var slot reqtable.Slot
	s := c.Table.Find(o.DB, o.Hash, o.Key, &slot)
	switch {
	case s == nil:
		c.insertNote(o, nil, owed&^o.Confirmed)
	case s.Head.Newer(o.Head):
		// Say that the entry is of version 2, and o has version 1. A copy that has confirmed
		// version 2, or is owed it, needs no note of version 1. But a copy that was sent version 2
		// and has not answered yet does: it is owed version 2 from now on.
		before := s.Owed
		if c.setOwed(s, s.Owed|owed&^(s.Acked|o.Confirmed)) {
			c.putEntry(s)
			c.tellOwed(s, before)
		}
	case s.Head == o.Head:
		before := s.Owed
		if c.setOwed(s, s.Owed|owed&^o.Confirmed) {
			c.holdsNoMore(s, owed&^o.Confirmed&heard)
			c.putEntry(s)
			c.tellOwed(s, before)
			c.keepAgain(o)
		}
	default:
		c.Counts.Used -= EntrySize(s, len(o.Key))
		c.Count(s, -1)
		c.insertNote(o, s, s.Owed&^o.Synced|owed&^o.Confirmed)
		c.Partitions.EndSeq[o.Partition()] = c.Journal.Seq // until it is synced, a restart finds the old entry
	}
	o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
}

// insertNote makes an entry of o's record, in the place of the key's older entry s if there is one.
// The value goes to the journal as well if no copy has it on disk, or if the journal is within its
// budget.
func (c *Hints) insertNote(o *copies.Write, s *reqtable.Slot, owed reqtable.Copies) {
	c.Unreserve(o)
	held := o.Synced
	record := o.Head.Kind == kv.Live && (held == 0 || c.Counts.Used < c.Journal.Budget())
	had := s != nil && s.Record // of an older version
	if s == nil {
		s = &reqtable.Slot{Hash: o.Hash, DB: o.DB, Head: o.Head, Acked: held, Record: record}
		c.Table.Insert(s, o.Key)
		c.Counts.made++
	} else {
		c.Table.SetHead(s, o.Head)
		c.Table.SetHeld(s, held)
		c.Table.SetRecord(s, record)
	}
	c.Counts.Used += EntrySize(s, len(o.Key))
	c.setOwed(s, owed)
	c.Count(s, +1)
	c.putEntry(s)
	switch {
	case s.Record:
		c.Journal.PutValue(c.ValueKey(s), o.Value)
	case had:
		c.Journal.Del(c.ValueKey(s))
	}
	c.tellOwed(s, 0)
}

// holdsNoMore takes copies out of the entry's Held. They had confirmed the record. But they have
// been asked since, and the record was damaged there, or gone. So nothing may rely on them.
func (c *Hints) holdsNoMore(s *reqtable.Slot, owed reqtable.Copies) {
	if s.Acked&owed != 0 {
		c.setHeld(s, s.Acked&^owed)
	}
}

// setHeld changes which copies have confirmed an entry, with the counts that hang on it.
func (c *Hints) setHeld(s *reqtable.Slot, held reqtable.Copies) {
	c.Count(s, -1)
	c.Table.SetHeld(s, held)
	c.Count(s, +1)
}

// tellOwed emits an event for each copy that is owed the entry now and was not before.
func (c *Hints) tellOwed(s *reqtable.Slot, before reqtable.Copies) {
	p := s.Hash.Partition()
	for i := range c.AllCopies(p).All() {
		if (s.Owed &^ before).Has(i) {
			c.Event(step.Event{Kind: step.EventOwed, Server: c.Peers.ServerOf(p, i).Number, DB: s.DB, Partition: p})
		}
	}
	if s.Acked == 0 && s.Owed == c.AllCopies(p) {
		c.Event(step.Event{Kind: step.EventBuffered, DB: s.DB, Partition: p})
	}
	c.Partitions.Unprove(p)
}

// setOwed replaces the set of copies that are owed an entry, and updates the counts that depend on
// it. It reports whether the set has changed.
func (c *Hints) setOwed(s *reqtable.Slot, owed reqtable.Copies) (changed bool) {
	if owed == s.Owed {
		return false
	}
	p := s.Hash.Partition()
	for i := range c.AllCopies(p).All() {
		bit := reqtable.Copies(1) << i
		srv := c.Peers.ServerOf(p, i)
		switch {
		case owed&bit != 0 && s.Owed&bit == 0:
			srv.Owed++
			srv.Replay.Hurry()
			c.Counts.Owed++
		case owed&bit == 0 && s.Owed&bit != 0:
			srv.Owed--
			srv.Replay.Progress = true
			c.Counts.Owed--
		}
	}
	c.Table.SetOwed(s, owed)
	return true
}

// Count adds an entry to the counts that depend on its Held and Record (by = +1), or takes it out
// of them (by = -1). Call it with -1 before you change one of these fields, and with +1 after that.
func (c *Hints) Count(s *reqtable.Slot, by int64) {
	if s.Acked == 0 {
		c.Counts.Buffered = uint64(int64(c.Counts.Buffered) + by)
		c.Counts.Waiting += by * EntrySize(s, len(c.Table.Key(s)))
	}
	if s.Head.Kind == kv.Live && !s.Record {
		c.Counts.Shrunk = uint64(int64(c.Counts.Shrunk) + by)
	}
	if s.Acked != 0 && s.Record {
		c.Counts.Spare += by * int64(s.Head.Length)
	}
}

// owe makes the copies owed an entry, except those that are known to hold it.
func (c *Hints) owe(e *reqtable.Slot, copies reqtable.Copies) {
	before := e.Owed
	if c.setOwed(e, e.Owed|copies&^e.Acked) {
		c.putEntry(e)
		c.tellOwed(e, before)
	}
}

// NoteInstead prepares the end of a copy's mark in a partition. It owes the copy each entry of the
// partition that the copy is not known to hold.
//
// The mark has covered these so far, for example records that the copy had confirmed and then lost
// with its volume. The comparison that ends the mark says nothing of them: copies can be equal
// because all of them lack what only the journal has.
func (c *Hints) NoteInstead(p kv.Partition, copy int) {
	for e := range c.Table.All(p) {
		c.owe(e, 1<<copy)
	}
}

// distrustNotes takes a copy out of the Held of all entries of a partition: its server came with
// another volume, or with an older state of it.
func (c *Hints) distrustNotes(p kv.Partition, copy int) {
	for e := range c.Table.All(p) {
		c.setHeld(e, e.Acked&^(1<<copy))
	}
}

// Forget corrects an operation under way when server s came with another volume, or with an older
// state of it: what s has confirmed or answered so far counts no more.
func (c *Hints) Forget(o *copies.Write, seen *copies.Responses, s *peers.Server) {
	copy := c.Places.Copy(o.Partition(), s.Number)
	if copy < 0 {
		return
	}
	if bit := reqtable.Copies(1) << copy; o.Confirmed&bit != 0 { // the mark of s covers it
		o.Hinted |= bit
		c.keepAgain(o)
		o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
	}
	o.Confirmed &^= 1 << copy
	o.Synced &^= 1 << copy
	seen.Forget(copy)
}

// CleanCopies returns the copies of a partition that are connected, not marked, and owed none of
// its entries.
func (c *Hints) CleanCopies(p kv.Partition) (clean reqtable.Copies) {
	owes := c.Table.PartLen(p) > 0
	for i := range c.AllCopies(p).All() {
		s := c.Peers.ServerOf(p, i)
		if s.Phase == peers.SessionReady && !s.IsDirty(p) && !(owes && c.Table.Owed(p, i) > 0) {
			clean |= 1 << i
		}
	}
	return clean
}

// Relaxes reports whether copies may confirm o's record before they have synced it. That needs a
// relaxed durability. It also needs that no note and no mark depends on the confirmation: these end
// only by what is synced. owed are the copies that o's record is noted for.
func (c *Hints) Relaxes(o *copies.Write, owed reqtable.Copies) bool {
	if !c.Config.Durability.Relaxed() {
		return false
	}
	var slot reqtable.Slot
	return !c.Peers.AnyMarked() && owed == 0 && c.Table.Find(o.DB, o.Hash, o.Key, &slot) == nil
}

// WithholdIfFailed keeps o from being acknowledged if the journal has failed and o's key has an
// entry. Copies may confirm o's record, but the entry can't end without the journal. Say that it is
// of version 1, and o wrote version 2. If no server can be asked after the next start, the entry
// would be taken for the newest version.
func (c *Hints) WithholdIfFailed(o *copies.Write) {
	var slot reqtable.Slot
	if c.Failed && c.Table.Find(o.DB, o.Hash, o.Key, &slot) != nil {
		o.WaitSeq = rows.Never
	}
}

// Flushed reports whether the database was flushed at this version or a later one. If so, a record
// of this version counts as absent, whoever still has it.
func (c *Hints) Flushed(db kv.DB, v kv.Version) bool {
	f := c.Flushes[db].Version
	return !f.IsZero() && v.Compare(f) <= 0
}

// AssertCounts checks invariant 10 for entries, and other counts, as far as that is possible
// without a walk through the table.
func (c *Hints) AssertCounts() {
	n := &c.Counts
	if n.made != n.paid+n.Flushed+n.Collapsed+uint64(c.Table.Len()) || n.Used < 0 || n.Waiting < 0 || n.Waiting > n.Used || n.Reserved < 0 {
		step.InvariantViolated(10, "notes: %+v, and %d are left", *n, c.Table.Len())
	}
}
