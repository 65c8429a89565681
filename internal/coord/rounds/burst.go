package rounds

import (
	"slices"

	"github.com/distributedstorage/ds/internal/coord/pages"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
)

// A burst is a collection's record whose log holds many long items (tree.Config.BurstBytes). It is a valid
// record, but a checkpoint is writing the same items as pages. So its commit group stays open until the swap
// has shortened it, and further pushes join meanwhile. Then each item is written once to each replica, and the
// journal gets only the roots.
//
// The wait only saves bytes. If the pages are late or fail, the group is sealed with the long record.

const (
	// maxBurstMillis limits the wait, which delays all clients of the group. With a limit close to the time of
	// a sync, a busy disk would get the long records too, and become slower still.
	maxBurstMillis = 200
	// maxBurstSwaps limits the checkpoints of one key for which a group waits, since pushes may never pause.
	maxBurstSwaps = 5
)

// burstWait is the state of a group that could be sealed.
type burstWait struct {
	since  int64 // in monotonic milliseconds
	writes int   // it waits only for so many of its first writes
}

// isBurst reports whether o's new record is a burst that a checkpoint is about to shorten.
func (c *Work) isBurst(o *Op) bool {
	return o.Head.Type != kv.TypeString && c.Pages.Cache.Shortening(o.Value)
}

// sharesBurst reports whether o writes a burst for several requests, or keeps others waiting. A lone push is
// faster without a group.
func (c *Work) sharesBurst(o *Op) bool {
	return c.isBurst(o) && (!o.Pending.Empty() || o.Served.First != o.Served.Last)
}

// awaitsSwap reports whether the open group g, which could be sealed now, stays open for a burst.
func (c *Work) awaitsSwap(g *commitGroup) bool {
	b, now := &g.burst, c.Time.MonoMillis
	if b.writes == 0 {
		b.since = now
	}
	if now-b.since < step.TickInterval { // or a stream of new keys would keep the group open
		b.writes = len(g.writes)
	}
	waits := func(w *Op) bool { return c.isBurst(w) && pages.CountSwaps(w.garbage) < maxBurstSwaps && !w.urgent }
	return now-b.since < maxBurstMillis && slices.ContainsFunc(g.writes[:b.writes], waits) && !c.holdsAwaitedMemory(g)
}

// holdsAwaitedMemory reports whether g's replies hold a part of Work.Memory while a reservation waits for it. The
// swap may be queued behind the command that waits, and then cannot run until g has replied.
func (c *Work) holdsAwaitedMemory(g *commitGroup) bool {
	holds := func(out groupOutput) bool { return out.op != nil && out.op.Charged > 0 }
	return c.Memory.Waiting() > 0 && slices.ContainsFunc(g.outputs, holds)
}

// unchargeBurst lowers the reservation of a round that has ended to its replies, if it has read a burst. All
// rounds of a group share that record's memory, because its log only grows.
func (c *Work) unchargeBurst(o *Op, replies Queue) {
	if len(o.foundTree()) <= c.Config.Trees.MaxRecordBytes {
		return
	}
	surplus := o.Charged
	for r := replies.First; r != nil; r = r.Next {
		surplus -= min(surplus, collectionCopies*int64(len(r.Reply.Bytes)))
	}
	c.Memory.SetReservation(&o.Charged, o.Charged-surplus)
}
