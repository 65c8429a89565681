package hints

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// What a server has no room for goes to the other copies, and the server is owed it, as if it were
// away. A server that is nearly full still takes deletes, which make room, and records that are not
// longer than those they replace. A write is refused only if all copies are connected and none has
// room for it. Rejected: letting the kernel end a server that has no memory left.
//
// The buffer is the part of the journal with records that no server has confirmed.

// entryOverhead is what an entry is taken to need beside its key and value, in bytes, on disk and
// in memory.
const entryOverhead = 128

// EntrySize is how much of the journal's budget an entry takes, in bytes: the value counts only
// while the journal has it.
func EntrySize(s *reqtable.Slot, keyLen int) int64 {
	size := int64(keyLen) + entryOverhead
	if s.Record {
		size += int64(s.Head.Length)
	}
	return size
}

// Reserve reports whether the journal will have room for o's write, and sets room aside for it if
// that is needed. It is asked before anything is sent, so a refusal means that nothing was done.
// full are the copies that have no room for the record.
//
// Most writes need no room set aside. Once a copy has the record, the journal can let go of the
// value (see shrink), and the partition's notes can become a mark. So room is set aside only if
// there is no copy to rely on. A copy that is away, slow (it may hang) or full is none. Nor is a
// marked one: notes can become a mark only if an unmarked copy has their records (see keeper).
//
// If the journal has failed, every write is refused. Otherwise only one without a copy to rely on
// can be, in two cases:
//
//   - The records that no server has confirmed would pass Config.BufferCap (--buffer-cap), or what the
//     journal's disk can take.
//   - The table takes an eighth more memory than Config.TableBudget (--table-budget).
//
// There can be somewhat more than these limits allow. A copy that was relied on may go away before
// it has confirmed a write. And a write that was sent already is not refused when it gets a new
// version. Repairs are not refused either, because they make room.
func (c *Hints) Reserve(o *copies.Write, full reqtable.Copies) bool {
	if c.Failed {
		return false
	}
	if up, slow := c.Peers.Up(o.Partition()); o.Repair() || o.Reserved > 0 || o.MaybeSent || up&^slow&^full&^c.Peers.DirtyCopies(o.Partition()) != 0 {
		return true
	}
	size := int64(len(o.Key)+len(o.Value)) + entryOverhead
	n := &c.Counts
	if n.Waiting+n.Reserved+size > c.Config.BufferCap || n.Reserved+size > c.Journal.Room || c.Table.Bytes() > c.Config.TableBudget+c.Config.TableBudget/8 {
		return false
	}
	n.Reserved += size
	o.Reserved = size
	return true
}

// Buffers reports whether the journal takes records that no server has.
func (c *Hints) Buffers() bool {
	n := &c.Counts
	return n.Waiting+n.Reserved < c.Config.BufferCap && c.Journal.Room > n.Reserved
}

// Unreserve gives back what Reserve has set aside for o.
func (c *Hints) Unreserve(o *copies.Write) {
	c.Counts.Reserved -= o.Reserved
	o.Reserved = 0
}

// FullCopies returns the copies that are connected and have no room for a record like h. If o has
// read what a copy has of the key, that counts too: a server that is nearly full has room for a
// record that is not longer than the one it replaces.
func (c *Hints) FullCopies(p kv.Partition, seen *copies.Responses, h kv.Head) (full reqtable.Copies) {
	for i := range c.AllCopies(p).All() {
		s := c.Peers.ServerOf(p, i)
		if s.Phase == peers.SessionReady && s.Room != wire.RoomAvailable && !s.Room.Takes(h, seen.Copies[i].Head) {
			full |= 1 << i
		}
	}
	return full
}

// Fits finds out, before anything is sent, whether there is room for a write like h, and reserves
// what it needs of the journal. There has to be a copy with room for it, or one that is away, for
// which the journal keeps it. Deletes, and records that are not longer than what they replace, need
// no such copy: the journal takes them in any case.
//
// It returns fault.OK, fault.NoRoom if the servers are full, or fault.NoBuffer or fault.NoJournal if the
// journal can't take the write.
func (c *Hints) Fits(o *copies.Write, seen *copies.Responses, found, h kv.Head) fault.Kind {
	full, grows := c.FullCopies(o.Partition(), seen, h), !wire.RoomLow.Takes(h, found)
	switch {
	case (full != c.AllCopies(o.Partition()) || !grows || o.MaybeSent) && c.Reserve(o, full):
		return fault.OK
	case c.Failed:
		return fault.NoJournal
	case full != 0 && grows:
		return fault.NoRoom
	}
	return fault.NoBuffer
}

// shrink lets go of the value of an entry, and keeps the entry itself. It does so only if the
// journal is past its budget, and a server that is connected holds the record. One that is away
// does not count, for it may come back with another volume: when it is back, see ShrinkHeld.
func (c *Hints) shrink(s *reqtable.Slot) {
	if !s.Record || s.Busy || c.Counts.Used < c.Journal.Budget() || s.Acked&c.Peers.ReadyCopies(s.Hash.Partition()) == 0 {
		return
	}
	c.DropRecord(s)
}

// DropRecord lets go of an entry's value. The entry itself stays.
func (c *Hints) DropRecord(s *reqtable.Slot) {
	c.Counts.Used -= int64(s.Head.Length)
	c.setRecord(s, false)
	c.Journal.Del(c.ValueKey(s))
}

// setRecord changes whether the journal has an entry's record.
func (c *Hints) setRecord(s *reqtable.Slot, record bool) {
	c.Count(s, -1)
	c.Table.SetRecord(s, record)
	c.Count(s, +1)
	c.putEntry(s)
}

// ShrinkHeld lets go of the values that a server holds which has just come back, if the journal
// keeps more of them than its budget allows.
//
// While a holder is connected, that happens at once, entry by entry. So there is something left to
// do only after a restart of the router, or if a payment needed the value until the holder had
// gone.
func (c *Hints) ShrinkHeld(s *peers.Server) {
	if c.Counts.Spare <= c.Journal.Budget() || c.Failed {
		return
	}
	for p := range c.Places.PartitionsOf(s.Number) {
		if c.Table.PartHeld(p) == 0 {
			continue
		}
		for e := range c.Table.All(p) {
			c.shrink(e)
		}
	}
}

// keepAgain puts the value of o's record back into the journal, if its entry has none and no copy
// holds the record any more.
//
// The journal had let go of the value because a server held it, and that server has lost it.
// Without keepAgain, the client could be answered OK for a record that nobody has.
func (c *Hints) keepAgain(o *copies.Write) {
	var slot reqtable.Slot
	s := c.Table.Find(o.DB, o.Hash, o.Key, &slot)
	if c.Failed || s == nil || s.Head != o.Head || s.Head.Kind != kv.Live || s.Record || s.Acked != 0 {
		return
	}
	// o may have read something else into the record's place since.
	if kv.Checksum(o.Head.Kind, o.Head.Expiry, o.Value) != o.Head.Checksum {
		return
	}
	c.Counts.Used += int64(s.Head.Length)
	c.setRecord(s, true)
	c.Journal.PutValue(c.ValueKey(s), o.Value)
}

// FreeEntry is called when the payment of a note has ended or is late. From then on the note can be
// paid to other copies. During the payment the value had to stay in the journal. Now it may go, if a
// copy has it.
func (c *Hints) FreeEntry(w *copies.Write) {
	var slot reqtable.Slot
	if n := c.Table.Find(w.DB, w.Hash, w.Key, &slot); n != nil {
		c.Table.SetBusy(n, false)
		if !c.Failed {
			c.shrink(n)
		}
	}
}

// OverBudget reports whether notes have to become marks. That is so if the table takes more memory
// than Config.TableBudget (--table-budget). It is also so if the journal's disk is nearly full and
// the table has any entry at all: a mark takes less of the disk than the rows that it replaces.
func (c *Hints) OverBudget() bool {
	return c.Table.Bytes() > c.Config.TableBudget || c.Journal.Tight() && c.Table.Len() > 0
}
