package hints

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// Hints maintains the request table and its journal rows: which replicas lack the newest record of which
// key (hinted handoff).
//
// A key has one entry, however many replicas lack it. The entry names the version, the replicas that lack
// it (Owed) and those that have acknowledged it (Acked). An acknowledgement clears that replica's hint, and
// the entry is removed with the last one.
//
// Each entry has a journal row, and a second one for the value while the budget allows. The entries of a
// commit group begin in one shared row (group_row.go).
type Hints struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers

	Versions   Versions
	Table      reqtable.Table
	Counts     Counts
	Partitions Partitions
	Buffer     Buffer
	Collapser  Collapser
	LossRecord LossRecord
	grouped    groupedHints

	Flushes  []Flush // the latest flush of each database
	FlushSeq uint64  // journal sequence at which all flushes are durable

	// Callbacks into the higher layers.
	Busy       func(kv.Hash) bool  // reports whether a key with this hash may have an operation
	OnFlush    func(kv.DB)         // a database was flushed
	OnDataLoss func(*peers.Server) // operations in progress must stop relying on the server: see DiscardAcks

	Losses int // how often a server has lost records of a partition that has no other clean replica
}

// Init sets the dependencies of c and its components. c must not be copied afterwards.
func (c *Hints) Init(b *step.Base, j *rows.Journal, p *peers.Peers) {
	c.Base, c.Journal, c.Peers = b, j, p
	c.Versions = Versions{Base: b}
	c.LossRecord = LossRecord{journal: j}
	c.Buffer = Buffer{Base: b, journal: j, peers: p, table: &c.Table, counts: &c.Counts}
	c.Collapser = Collapser{Base: b, hints: c}
}

// Counts holds the request table's counters.
//
// Invariant: created = cleared + Flushed + Collapsed + the entries in the table.
type Counts struct {
	created, cleared, Flushed, Collapsed uint64 // entries since startup, and how they ended

	Owed     uint64 // hints: an entry counts once for each replica that lacks it
	Buffered uint64 // entries that no server has acknowledged
	Shrunk   uint64 // entries whose value the journal has dropped

	Used           int64 // bytes of all entries in the journal: see EntrySize
	BufferedBytes  int64 // bytes of the entries that no server has acknowledged
	RedundantBytes int64 // bytes of journal values that a replica also has
	Reserved       int64 // bytes reserved for writes in progress: see Buffer.Reserve
}

// AddHint records that the replicas in owed lack o's record, and makes o's reply wait for the journal's
// sync.
//
// If the key has an older entry, o's record replaces it. A newer entry stays, and the replicas get hints
// for that.
func (c *Hints) AddHint(o *copies.Write, owed, heard reqtable.Copies) {
	c.missInFlight(o, owed)
	c.addHint(o, owed, heard)
}

func (c *Hints) addHint(o *copies.Write, owed, heard reqtable.Copies) {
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
		c.insertHint(o, nil, owed&^o.Acked)
	case s.Head.Newer(o.Head):
		// Suppose that the entry is version 2 and o is version 1. A replica that has acknowledged version
		// 2, or has a hint for it, needs nothing more. One that was sent version 2 and has not responded
		// gets a hint for version 2.
		before := s.Owed
		if c.setOwed(s, s.Owed|owed&^(s.Acked|o.Acked)) {
			c.putEntry(s)
			c.emitHintEvents(s, before)
		}
	case s.Head == o.Head:
		before := s.Owed
		if c.setOwed(s, s.Owed|owed&^o.Acked) {
			c.revokeAcks(s, owed&^o.Acked&heard)
			c.putEntry(s)
			c.emitHintEvents(s, before)
			c.restoreValue(o)
		}
	default:
		c.Counts.Used -= EntrySize(s, len(o.Key))
		c.Count(s, -1)
		c.insertHint(o, s, s.Owed&^o.Synced|owed&^o.Acked)
		// until this is synced, a restart finds the old entry
		c.Partitions.hintEnded(o.Partition(), c.Journal.Seq)
	}
	o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
}

// insertHint stores o's record in the table, replacing the key's older entry s if that is not nil. The
// value goes to the journal too if no replica has it on disk, or if the journal is within budget.
func (c *Hints) insertHint(o *copies.Write, s *reqtable.Slot, owed reqtable.Copies) {
	c.Buffer.Unreserve(o)
	held := o.Synced
	record := o.Head.Kind == kv.Live && (held == 0 || c.Counts.Used < c.Journal.Budget())
	var groupedWrite *copies.Write
	if s != nil {
		groupedWrite = c.leaveGroup(s)
	}
	hadEntryRow := s != nil && groupedWrite == nil
	hadValueRow := hadEntryRow && s.Record
	if s == nil {
		s = &reqtable.Slot{Hash: o.Hash, DB: o.DB, Head: o.Head, Acked: held, Record: record}
		c.Table.Insert(s, o.Key)
		c.Counts.created++
	} else {
		c.Table.SetHead(s, o.Head)
		c.Table.SetAcked(s, held)
		c.Table.SetRecord(s, record)
	}
	c.Counts.Used += EntrySize(s, len(o.Key))
	c.changeOwed(s, owed, o.InFlight)
	c.Count(s, +1)
	c.replaceRows(o, s, hadEntryRow, hadValueRow)
	c.emitHintEvents(s, 0)
	if owed&^o.InFlight != 0 {
		c.Partitions.Invalidate(o.Partition())
	}
}

// replaceRows writes the entry for o's record to the journal, in place of the rows of the key's older entry.
func (c *Hints) replaceRows(o *copies.Write, s *reqtable.Slot, hadEntryRow, hadValueRow bool) {
	joins := c.mayJoinGroup(o)
	if joins {
		c.joinGroup(o, s)
	} else {
		c.putEntryRow(s)
	}
	if joins && hadEntryRow {
		c.Journal.Del(c.EntryKey(s))
	}
	switch {
	case s.Record && !joins && o.Frozen:
		c.Journal.PutShared(c.ValueKey(s), o.Value)
	case s.Record && !joins:
		c.Journal.PutValue(c.ValueKey(s), o.Value)
	case hadValueRow:
		c.Journal.Del(c.ValueKey(s))
	}
}

// revokeAcks removes replicas from the entry's Acked set because a later read found their record corrupt or
// missing.
func (c *Hints) revokeAcks(s *reqtable.Slot, owed reqtable.Copies) {
	if s.Acked&owed != 0 {
		c.setAcked(s, s.Acked&^owed)
	}
}

// setAcked replaces the entry's Acked set and updates the dependent counters.
func (c *Hints) setAcked(s *reqtable.Slot, held reqtable.Copies) {
	c.Count(s, -1)
	c.Table.SetAcked(s, held)
	c.Count(s, +1)
}

// emitHintEvents emits an event for each replica that has a hint now and is not in before.
func (c *Hints) emitHintEvents(s *reqtable.Slot, before reqtable.Copies) {
	p := s.Hash.Partition()
	for i := range c.AllCopies(p).All() {
		if (s.Owed &^ before).Has(i) {
			c.CountEvent(step.Event{Kind: step.EventHinted, Server: c.Peers.ServerOf(p, i).Number, DB: s.DB})
		}
	}
	if s.Acked == 0 && s.Owed == c.AllCopies(p) {
		c.CountEvent(step.Event{Kind: step.EventBuffered, DB: s.DB})
	}
}

// setOwed replaces the entry's Owed set, updates the dependent counters, and reports whether the set
// changed.
func (c *Hints) setOwed(s *reqtable.Slot, owed reqtable.Copies) (changed bool) {
	return c.changeOwed(s, owed, 0)
}

// changeOwed is setOwed for an entry whose record is about to be sent to the replicas in inFlight.
func (c *Hints) changeOwed(s *reqtable.Slot, owed, inFlight reqtable.Copies) (changed bool) {
	if owed == s.Owed {
		return false
	}
	p := s.Hash.Partition()
	c.markMissed(p, owed&^s.Owed&^inFlight)
	for i := range c.AllCopies(p).All() {
		bit := reqtable.Copies(1) << i
		srv := c.Peers.ServerOf(p, i)
		switch {
		case owed&bit != 0 && s.Owed&bit == 0:
			srv.Owed++
			srv.Replay.ResetBackoff()
			c.Counts.Owed++
		case owed&bit == 0 && s.Owed&bit != 0:
			if srv.Owed--; srv.Owed == 0 {
				c.ClearMissed(srv)
			}
			srv.Replay.Progress = true
			c.Counts.Owed--
		}
	}
	c.Table.SetOwed(s, owed)
	return true
}

// Count adds an entry to the counters that depend on its Acked and Record fields (by = +1), or subtracts it
// (by = -1). Call it with -1 before changing one of those fields, and with +1 after.
func (c *Hints) Count(s *reqtable.Slot, by int64) {
	if s.Acked == 0 {
		c.Counts.Buffered = uint64(int64(c.Counts.Buffered) + by)
		c.Counts.BufferedBytes += by * EntrySize(s, len(c.Table.Key(s)))
	}
	if s.Head.Kind == kv.Live && !s.Record {
		c.Counts.Shrunk = uint64(int64(c.Counts.Shrunk) + by)
	}
	if s.Acked != 0 && s.Record {
		c.Counts.RedundantBytes += by * int64(s.Head.Length)
	}
}

// hintCopies gives the replicas a hint for the entry, except those known to hold it.
func (c *Hints) hintCopies(e *reqtable.Slot, copies reqtable.Copies) {
	before := e.Owed
	if c.setOwed(e, e.Owed|copies&^e.Acked) {
		c.putEntry(e)
		c.emitHintEvents(e, before)
	}
}

// HintUnacked gives a replica a hint for every entry of the partition that it is not known to hold. Call it
// before clearing the replica's dirty flag.
//
// The flag covered those entries, for example records that the replica acknowledged and then lost with its
// volume. The comparison that clears the flag says nothing about them: replicas can be equal because all
// lack a record that only the journal has.
func (c *Hints) HintUnacked(p kv.Partition, copy int) {
	for e := range c.Table.All(p) {
		c.hintCopies(e, 1<<copy)
	}
}

// revokePartitionAcks removes a replica from the Acked set of all entries of a partition, because its
// volume was replaced or rolled back.
func (c *Hints) revokePartitionAcks(p kv.Partition, copy int) {
	for e := range c.Table.All(p) {
		c.setAcked(e, e.Acked&^(1<<copy))
	}
}

// DiscardAcks removes server s's acknowledgement and response from an operation in progress, because its
// volume was replaced or rolled back.
func (c *Hints) DiscardAcks(o *copies.Write, seen *copies.Responses, s *peers.Server) {
	copy := c.Places.Copy(o.Partition(), s.Number)
	if copy < 0 {
		return
	}
	if bit := reqtable.Copies(1) << copy; o.Acked&bit != 0 { // the server's dirty flag covers the write
		o.Hinted |= bit
		c.restoreValue(o)
		o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
	}
	o.Acked &^= 1 << copy
	o.Synced &^= 1 << copy
	seen.Discard(copy)
}

// CleanCopies returns the partition's replicas that are connected, not dirty, and have no hints.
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

// AllowsUnsyncedAck reports whether replicas may acknowledge o's record before syncing it. That requires
// relaxed durability, and that no hint or dirty flag depends on the acknowledgement, because only synced
// ones clear them. Nor may a standby's restore point depend on it. owed is the replicas that get a hint for o's record.
func (c *Hints) AllowsUnsyncedAck(o *copies.Write, owed reqtable.Copies) bool {
	if !c.Config.Durability.Relaxed() || o.NeedsSync() || c.Role.Follows() {
		return false
	}
	var slot reqtable.Slot
	return !c.Peers.AnyDirty() && owed == 0 && c.Table.Find(o.DB, o.Hash, o.Key, &slot) == nil
}

// WithholdIfFailed prevents o from succeeding if the journal has failed and o's key has an entry, which can
// no longer be removed. If the entry is version 1 and o wrote version 2, a restart without servers would
// treat version 1 as the newest.
func (c *Hints) WithholdIfFailed(o *copies.Write) {
	var slot reqtable.Slot
	if c.Failed && c.Table.Find(o.DB, o.Hash, o.Key, &slot) != nil {
		o.WaitSeq = rows.Never
	}
}

// Flushed reports whether the database was flushed at version v or later, so that a record with version v
// counts as absent.
func (c *Hints) Flushed(db kv.DB, v kv.Version) bool {
	f := c.FlushOf(db).Version
	return !f.IsZero() && v.Compare(f) <= 0
}

// AssertCounts checks invariant 10 for entries, and the other counters as far as possible without scanning
// the table.
func (c *Hints) AssertCounts() {
	n := &c.Counts
	if n.created != n.cleared+n.Flushed+n.Collapsed+uint64(c.Table.Len()) || n.Used < 0 || n.BufferedBytes < 0 || n.BufferedBytes > n.Used || n.Reserved < 0 {
		step.InvariantViolated(10, "hint counters %+v do not match %d entries", *n, c.Table.Len())
	}
}
