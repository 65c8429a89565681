package healing

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// A delete is a record too (a tombstone). It can be forgotten once no copy need be told of it.
//
// Say that version 2 of a key is its delete. When version 2 is settled, each copy has it, or is
// owed it by a note, or is marked. So a copy that is not marked may remove it. From then on, if
// such a copy has nothing, this means that the key was deleted: a version 1 that another copy still
// has does not count (Seen.Decide in internal/coord/copies). Therefore at least one copy of each
// partition must stay unmarked (keeper in internal/coord/hints/dirty.go). Expired records are
// forgotten in the same way. What can be forgotten is called past (kv.GCHorizon).
//
// All copies are told in one step. So the request has the same place among the writes in each lane,
// and the copies stay equal. A copy that is away, or whose connection loses the request, keeps what
// is past. No client is shown it, and when a comparison finds it, the copy is told again.

// forgetsPerTick is the number of partitions whose copies are told in one tick. So servers have
// time for clients in between.
const forgetsPerTick = 4

// Forgetting says which partitions have something that is past.
type Forgetting struct {
	began    int64                 // steady milliseconds when the latest round began
	through  int64                 // what had expired by then goes, in expiry time
	full     int64                 // steady milliseconds when a round was last due for want of room: see MakeRoom
	collects bool                  // the sweep under way looks for the partitions of the next round
	next     kv.Partition          // where TickForgetting goes on
	Due      reqtable.PartitionSet // partitions whose copies are still to be told in this round
	heard    uint64                // servers that answered in the latest synced sweep, one bit each
	// Restored has the partitions with notes from before the start. Some of these notes may have
	// ended, which the journal did not get to know: see forgetPast.
	Restored reqtable.PartitionSet
}

// beginForgetting lets the sweep that begins look for what is past, if a round is due. The answers
// to such a sweep must be synced: a copy may forget only what it had on its disk. Otherwise a power
// loss could give it back version 1, after everybody has forgotten the delete.
func (c *Healing) beginForgetting() {
	f := &c.Forgets
	full, usual := f.began < f.full, f.Due.Empty() && c.Time.MonoMillis-f.began >= c.Config.ForgetMillis
	if f.collects = full || usual; !f.collects {
		return
	}
	f.began, f.through = c.Time.MonoMillis, c.Journal.Expired()
	if full { // the journal may be ten seconds behind, which is too long now
		f.through = c.Time.Expiry
	}
}

// collectPast is called when a sweep is over. If its answers were synced, everything that was
// settled or had expired when it began is past from now on.
func (c *Healing) collectPast() {
	if w := &c.Sweep; w.past != (kv.GCHorizon{}) {
		c.History.LetForget(w.past)
		c.Forgets.heard = w.heard
	}
}

// mayForget adds a partition to the next round, if its copies have something to forget. Before the
// time soonest (Unix milliseconds) they have nothing.
func (c *Healing) mayForget(p kv.Partition, soonest int64) {
	if c.Forgets.collects && soonest <= c.Forgets.through {
		c.Forgets.Due.Add(p)
	}
}

// TickForgetting tells the copies of a few partitions what they may forget.
func (c *Healing) TickForgetting() { c.tellPast(forgetsPerTick) }

// tellPast tells the copies of so many partitions what they may forget, and reports whether it has
// told any. It waits until no crash of the router can bring back what has expired.
func (c *Healing) tellPast(partitions int) (told bool) {
	f := &c.Forgets
	if f.Due.Empty() || !c.History.Lasts(f.through) {
		return false
	}
	for n := 0; n < partitions && !f.Due.Empty(); f.next = (f.next + 1) % kv.Partitions {
		if f.Due.Has(f.next) {
			f.Due.Remove(f.next) // if its copies can't be told now, the next round comes back to it
			c.forgetPast(f.next, c.Peers.CleanReady(f.next), wire.ForgetCounting)
			n++
		}
	}
	return true
}

// forgetPast tells copies of a partition to remove what is past. If one of them can't be told now,
// none is. If count is wire.ForgetCounting, the first copy reports how many expired keys it
// removed, so that each key counts once.
func (c *Healing) forgetPast(p kv.Partition, copies reqtable.Copies, count uint8) {
	for i := range c.AllCopies(p).All() {
		if c.Forgets.heard>>c.Peers.ServerOf(p, i).Number&1 == 0 {
			copies &^= 1 << i
		}
	}
	// A note from before the start may have ended without the journal knowing. Say that it is about
	// version 1, and version 2 is the delete. If the copies forgot version 2, early correction
	// would bring version 1 back. So nothing is forgotten before all notes of the partition have
	// ended.
	if c.Forgets.Restored.Has(p) {
		if c.Hints.Table.PartLen(p) > 0 {
			return
		}
		c.Forgets.Restored.Remove(p)
	}
	// The same could happen if the journal has not synced the end of a note yet, and a restart
	// brings the note back.
	if copies == 0 || c.Jobs.filling(p) || c.Hints.Partitions.EndSeq[p] > c.Journal.Synced {
		return
	}
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); copies.Has(i) && (!c.Peers.Takes(s) || s.Lane.Large.Sending(p)) {
			return
		}
	}
	past := c.History.PastOf(p)
	c.assertPast(p, past)
	for i := range c.AllCopies(p).All() {
		if copies.Has(i) {
			c.Peers.Append(c.Peers.ServerOf(p, i), &wire.Frame{Type: wire.Forget, Code: count, Partition: p, GCHorizon: past})
			count = wire.ForgetSilently
		}
	}
	// A copy that was not told, such as one that has just come back, is to be compared soon.
	if c.Peers.ReadyCopies(p)&^copies != 0 {
		c.Hints.Partitions.Unprove(p)
		c.Hints.Partitions.CompareSoon()
	}
}
