package hints

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// History knows which versions are settled. It also writes to the journal, about once a second,
// what the next start of the router needs for that.
type History struct {
	*step.Base
	Journal *rows.Journal
	Peers   *peers.Peers
	Hints   *Hints

	Suspect   Suspects
	Adopted   Adopted
	Began     uint64       // Seq: versions up to it were made before this start of the router
	GCHorizon kv.GCHorizon // what copies may forget, as of the latest synced comparison; see PastOf
	lag       lag
}

// lag is what the journal's disk does not know yet because the meta row is written only now and then.
type lag struct {
	seq     uint64    // of the meta row that is being written; 0: none is
	changed bool      // something has changed that must be written soon
	at      int64     // when the latest meta row was written, in steady milliseconds
	pending rows.Meta // what that row says
	settled uint64    // SettledThrough as last written
}

// Of tells what is known of a partition's versions.
func (c *History) Of(p kv.Partition, h *copies.History) {
	*h = copies.History{
		Through: c.Hints.SettledThrough(), Suspect: h.Suspect[:0], Began: c.Began, Router: c.Config.Router, Adopted: c.Adopted.Through, Failed: c.Failed,
	}
	for i := range c.Suspect.List {
		if iv := &c.Suspect.List[i]; iv.doubted.Has(p) {
			h.Suspect = append(h.Suspect, copies.Span{Low: iv.low, High: iv.high})
		}
	}
}

// Unseen returns the copies that must be owed o's new record before anybody is sent it. They may
// hold a version from before a crash that o has not read.
//
// Say that o is an INCR. It has read version 1 on copy 0, and computed version 3 from it. Copy 1
// did not answer, and has version 2. If copy 1 could still answer for the key by itself, a client
// might see version 2, and then version 3, which knows nothing of version 2. A copy that is owed
// the key can't.
func (c *History) Unseen(p kv.Partition, seen *copies.Responses, found kv.Head) reqtable.Copies {
	if seen.Of == 0 || !c.Suspect.Any(p) {
		return 0
	}
	return seen.Silent(found)
}

// PastOf returns which records the copies of a partition may forget: deletes that are settled, and
// records that have expired. Nothing that is suspect is among them. If all copies are marked, there
// are none: no copy could say afterwards that a key was deleted.
func (c *History) PastOf(p kv.Partition) kv.GCHorizon {
	past := c.GCHorizon
	past.Expired = c.Journal.Expired() // more may have expired since
	if c.Peers.AnyMarked() && c.Peers.DirtyCopies(p) == c.AllCopies(p) {
		return kv.GCHorizon{}
	}
	for i := range c.Suspect.List {
		if iv := &c.Suspect.List[i]; iv.doubted.Has(p) {
			past.From = max(past.From, iv.high)
		}
	}
	return past
}

// TickJournal writes the rows of WriteMeta if something has changed since the last time, at most
// once in metaMillis.
func (c *History) TickJournal() {
	l := &c.lag
	moved := c.Hints.SettledThrough() != l.settled || l.changed || c.Journal.Seq != l.pending.Seq || c.Time.Expiry-l.pending.Mark >= markMillis
	if c.Time.MonoMillis-l.at >= metaMillis && moved {
		c.WriteMeta(rows.Running, c.Hints.SettledThrough())
	}
}

// WriteMeta writes the rows that may lag behind: what is settled, how far each server has come, and
// which versions are suspect. If the last such write is not synced yet, it does nothing, and a
// later tick does it.
//
// ceiling is the highest Seq that this router can have given out, or rows.Running while it goes on.
// settled is the Seq up to which all versions are settled. How far the servers have come must be
// written with it. Otherwise a server that comes back with an older volume might not be noticed.
func (c *History) WriteMeta(ceiling, settled uint64) {
	l := &c.lag
	if l.seq != 0 || c.Failed {
		return
	}
	l.pending = rows.Meta{Ceiling: ceiling, Settled: settled, Mark: c.Time.Expiry, Generation: c.Hints.Partitions.Generation, Apart: c.Time.WallOffset}
	c.writeLagging()
	l.pending.Seq = c.Journal.Seq + 1
	c.Journal.Put(rows.MetaKey, l.pending.Append(c.Journal.RowBuf[:0]))
	l.seq, l.at, l.settled, l.changed = c.Journal.Seq, c.Time.MonoMillis, settled, false
}

// Changed has the meta row written soon.
func (c *History) Changed() { c.lag.changed = true }

// MetaSynced reports whether the meta row that was being written is on disk by now.
func (c *History) MetaSynced() bool {
	if c.lag.seq == 0 || c.Journal.Synced < c.lag.seq {
		return false
	}
	c.Journal.SyncMeta(c.lag.pending)
	c.lag.seq = 0
	return true
}

// Start begins with what the journal had of earlier starts. Versions up to settled were settled, and none
// was made above ceiling.
func (c *History) Start(settled, ceiling uint64) {
	c.Began = c.Hints.Last
	if settled < ceiling { // an unclean end: nobody knows what became of those versions
		c.addSuspect(settled, ceiling)
	}
}

// End writes down the highest version that was made, and up to which version writes are settled.
func (c *History) End() {
	c.lag.seq = 0
	c.WriteMeta(c.Hints.Last, c.Hints.SettledThrough())
}

// SettleRestored works out which copies have the records that are noted in the restored table. If a write
// is settled, each copy has the record or is owed it. So those that are not owed it have it. There are two
// exceptions. A copy that was marked since may have lost the record. And of a suspect version nothing is
// known, even if it is below settled. It calls noted for each partition that has notes.
func (c *History) SettleRestored(settled uint64, noted func(kv.Partition)) {
	for p := range kv.Partition(kv.Partitions) {
		dirty := c.Peers.DirtyCopies(p)
		for s := range c.Hints.Table.All(p) {
			held := s.Acked
			if s.Head.Version.Seq <= settled && !c.Suspect.Has(p, s.Head.Version) {
				held |= c.AllCopies(p) &^ s.Owed
			}
			c.Hints.Table.SetHeld(s, held&^dirty)
			c.Hints.Count(s, +1)
			if c.Hints.Flushed(s.DB, s.Head.Version) { // the journal has the flush, but not the end of this note
				c.Hints.endFlushed(s)
				continue
			}
			noted(p)
		}
	}
}

// LetForget says what copies may forget from now on.
func (c *History) LetForget(past kv.GCHorizon) { c.GCHorizon = past }

// Lasts reports whether the journal has on disk that a moment of expiry time has come (see
// rows.Journal.Expired). If not, it writes that.
func (c *History) Lasts(at int64) bool {
	if at <= c.Journal.Expired() {
		return true
	}
	c.WriteMeta(rows.Running, c.Hints.SettledThrough())
	return false
}

// ObserveExpired is called when a client is about to be told that a key has expired. expiry is when
// it did, in Unix milliseconds. o's answer then waits until the journal has synced that this time
// has come. Otherwise the router could restart with an earlier time, and the key would be back.
func (c *History) ObserveExpired(o *copies.Write, expiry int64) {
	if expiry <= c.Journal.Expired() {
		return
	}
	if c.lag.seq == 0 {
		c.WriteMeta(rows.Running, c.Hints.SettledThrough())
	}
	if c.lag.pending.Mark < expiry { // the one on its way is too early: write the time alone
		c.Journal.Put(rows.MarkKey, binary.LittleEndian.AppendUint64(c.Journal.NumBuf[:0], uint64(c.Time.Expiry)))
		c.lag.changed = true
	}
	o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
}

// writeLagging writes how far each server has come (its apply sequence), and which doubts have
// ended.
func (c *History) writeLagging() {
	for i := range c.Peers.Servers {
		if s := &c.Peers.Servers[i]; s.Applied != s.Saved {
			c.Peers.PutApplied(s)
		}
	}
	c.saveSuspects()
}

// NeverServed reports whether no server ever had a session with this journal, and none was adopted.
func (c *History) NeverServed() bool {
	for i := range c.Peers.Servers {
		if !c.Peers.Servers[i].Store.IsZero() {
			return false
		}
	}
	return c.Adopted.Epoch == 0
}

// RelaxesDigests reports whether a comparison may use digests that were not synced. That needs a
// relaxed durability, and that there is no mark and no suspect version which the comparison could
// end.
func (c *History) RelaxesDigests() bool {
	return c.Config.Durability.Relaxed() && len(c.Suspect.List) == 0 && !c.Peers.AnyMarkedReady()
}

const (
	// metaMillis is how far the journal may be behind with what is settled and how far servers have
	// come.
	metaMillis = 1000
	// markMillis is how far the journal may be behind with the time, while there is nothing else to
	// write.
	markMillis = 10_000
)

// AssertSynced checks invariant 5 when a mark or a doubt ends because copies are equal. relaxed are
// the copies whose digest may not have been synced.
func AssertSynced(relaxed reqtable.Copies) {
	if relaxed != 0 {
		step.InvariantViolated(5, "a mark or a doubt ends by equal copies, of which %b are not synced", relaxed)
	}
}

// Versions makes new versions, and knows which are settled.
type Versions struct {
	Last    uint64           // Seq of the latest version that was made
	Stamped copies.Unsettled // writes that are not settled yet
	failed  uint64           // SettledThrough when the journal failed
}

// SettledThrough is the highest Seq up to which all versions are settled: each copy has them, is
// owed them, or is marked.
func (c *Hints) SettledThrough() uint64 {
	if c.Failed { // notes made since then are not on disk
		return c.failed
	}
	if oldest := c.Stamped.Oldest(); oldest != 0 {
		return oldest - 1
	}
	return c.Last
}

// Begin lets versions begin with those of an epoch.
func (c *Hints) Begin(epoch uint64) { c.Last = kv.First(epoch) }

// JournalFailed is called before Base.Failed is set.
func (c *Hints) JournalFailed() { c.failed = c.SettledThrough() }

// NextVersion makes the next version. It is higher than all versions that any router has made before: see
// kv.Version.
func (c *Hints) NextVersion() kv.Version {
	if c.Last++; c.Last == kv.First(c.Config.Epoch+1) {
		panic("coord: this start of the router has used up its versions: start it again")
	}
	return kv.Version{Seq: c.Last, Router: c.Config.Router}
}

// SetHead gives a new record the version v, which must be above that of the record that was found
// (invariant 3, see step/invariant.go). Value, and Kind and Expiry in Head, are set already.
func (c *Hints) SetHead(w *copies.Write, found kv.Version, v kv.Version) {
	c.Stamped.Remove(w)
	if !found.IsZero() && !found.Less(v) {
		step.InvariantViolated(3, "stamped %v above %v", v, found)
	}
	w.New, w.Confirmed, w.Synced, w.Hinted = true, 0, 0, 0
	w.Head.Version, w.Head.Length = v, uint32(len(w.Value))
	w.Head.Checksum = kv.Checksum(w.Head.Kind, w.Head.Expiry, w.Value)
	c.Stamped.Push(w)
	w.MaybeSent = true
}
