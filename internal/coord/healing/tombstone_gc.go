package healing

import (
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// This file implements tombstone garbage collection. A tombstone can be removed once no replica depends on
// it.
//
// Suppose that version 2 of a key is its tombstone. Once it is settled, each replica has it, has a hint for
// it, or is dirty, so a clean replica may remove it. From then on, a clean replica without a record proves
// that the key was deleted, and a version 1 on another replica is ignored (copies.Responses.Decide). So at
// least one replica of each partition must stay clean (pickKeeper in internal/coord/hints/dirty.go).
// Expired records are collected in the same way. A kv.GCHorizon describes the collectable records.
//
// All replicas get the request in one step, so it has the same position among the writes in each lane, and
// the replicas stay equal. A replica that is down or loses the request keeps its garbage. Clients never see
// it, and the request is repeated when a comparison finds it.

// gcPartitionsPerTick limits the partitions collected in one tick, so that servers can serve clients in
// between.
const gcPartitionsPerTick = 4

// urgentRecordsPerTick is how many records a server visits in one tick if it needs the room.
const urgentRecordsPerTick = 1 << 17

// TombstoneGC is the state of tombstone garbage collection.
type TombstoneGC struct {
	began     int64                 // start of the latest round, in monotonic milliseconds
	through   int64                 // records expired by this expiry time are collected
	selecting bool                  // the current sweep selects the partitions of the next round
	next      kv.Partition          // where TickGC continues
	Due       reqtable.PartitionSet // partitions still to be collected in this round
	responded uint64                // bitmap of the servers that responded to the latest synced sweep
	// Restored is the partitions with hints from before startup. Some of those may have been cleared
	// without the journal recording it: see collectPartition.
	Restored reqtable.PartitionSet

	urgentRecords uint64 // see SetUrgency
}

// SetUrgency takes the number of records on a server that needs the room of its garbage now, or 0.
func (f *TombstoneGC) SetUrgency(records uint64) { f.urgentRecords = records }

func (f *TombstoneGC) isUrgent() bool { return f.urgentRecords > 0 }

func (f *TombstoneGC) partitionsPerTick() uint64 {
	if !f.isUrgent() {
		return gcPartitionsPerTick
	}
	return max(gcPartitionsPerTick, urgentRecordsPerTick*kv.Partitions/f.urgentRecords)
}

// beginGCRound makes the starting sweep look for garbage, if a round is due. Such a sweep's digests must be
// synced, because a replica may collect only what is on its disk. Otherwise a power loss could restore
// version 1 after all replicas have removed the tombstone.
func (c *Healing) beginGCRound() {
	f := &c.GC
	if f.selecting = c.gcRoundDue(); f.selecting {
		f.began, f.through = c.Time.MonoMillis, c.Journal.Expired()
	}
}

func (c *Healing) gcRoundDue() bool {
	interval := c.Config.GCIntervalMillis
	if c.GC.isUrgent() {
		interval = min(interval, minSweepPause)
	}
	return c.GC.Due.Empty() && c.Time.MonoMillis-c.GC.began >= interval
}

// advanceGCHorizon is called at the end of a sweep. If its digests were synced, everything that was settled
// or expired at its start becomes collectable.
func (c *Healing) advanceGCHorizon() {
	if w := &c.Sweep; w.horizon != (kv.GCHorizon{}) {
		c.History.SetGCHorizon(w.horizon)
		c.GC.responded = w.responded
	}
}

// scheduleGC adds a partition to the next round if its replicas have garbage, which is not before soonest
// (Unix milliseconds).
func (c *Healing) scheduleGC(p kv.Partition, soonest int64) {
	if c.GC.selecting && soonest <= c.GC.through {
		c.GC.Due.Add(p)
	}
}

// TickGC collects the garbage of a few partitions. It waits until no router crash can revive the expired
// records.
func (c *Healing) TickGC() {
	f := &c.GC
	if f.isUrgent() {
		c.History.EnsureTimeDurable(c.Time.Expiry) // the same row has the settled version, which bounds the next round
	}
	if f.Due.Empty() || !c.History.EnsureTimeDurable(f.through) {
		return
	}
	for n := uint64(0); n < f.partitionsPerTick() && !f.Due.Empty(); f.next = (f.next + 1) % kv.Partitions {
		if f.Due.Has(f.next) {
			f.Due.Remove(f.next) // if it cannot be collected now, the next round retries
			c.collectPartition(f.next, c.Peers.CleanReady(f.next), wire.ForgetCounting)
			n++
		}
	}
}

// collectPartition tells a partition's replicas to remove their garbage: all of them, or none if one cannot
// accept the request. If count is wire.ForgetCounting, only the first replica reports the expired keys that
// it removed, so that each counts once.
func (c *Healing) collectPartition(p kv.Partition, copies reqtable.Copies, count uint8) {
	for i := range c.AllCopies(p).All() {
		if c.GC.responded>>c.Peers.ServerOf(p, i).Number&1 == 0 {
			copies &^= 1 << i
		}
	}
	// A restored hint may have been cleared without the journal recording it. Suppose that it is for
	// version 1, and version 2 is the tombstone. If the replicas collected version 2, early correction
	// would resurrect version 1. So records from before the start stay until only writes in flight have
	// hints. A later record has ended its key's restored hint, and a full server may need its room.
	if c.GC.Restored.Has(p) && c.Hints.LaggingCopies(p) == 0 {
		c.GC.Restored.Remove(p)
	}
	// The same could happen if a restart revives an outdated hint whose removal is not yet synced.
	if copies == 0 || c.Jobs.refilling(p) || c.Hints.Partitions.StaleSeq[p] > c.Journal.Synced {
		return
	}
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); copies.Has(i) && (!c.Peers.Accepts(s) || s.Lane.Large.Sending(p)) {
			return
		}
	}
	horizon := c.History.GCHorizonOf(p)
	c.assertHorizon(p, horizon)
	if c.GC.Restored.Has(p) {
		horizon.From = max(horizon.From, c.History.Began)
	}
	horizon.Expired = c.Work.Database.LimitExpiry(horizon.Expired)
	c.Work.Expiries.NoteRemoved(horizon.Expired)
	for i := range c.AllCopies(p).All() {
		if copies.Has(i) {
			c.Peers.Append(c.Peers.ServerOf(p, i), &wire.Frame{Type: wire.Forget, Code: count, Partition: p, GCHorizon: horizon})
			count = wire.ForgetSilently
		}
	}
	// A replica that was skipped, such as one that has just reconnected, must be compared soon.
	if c.Peers.ReadyCopies(p)&^copies != 0 {
		c.Hints.Partitions.Invalidate(p)
		c.Hints.Partitions.CompareSoon()
	}
}
