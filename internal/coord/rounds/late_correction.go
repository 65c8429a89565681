package rounds

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// gatherFacts collects the inputs of copies.Responses.Decide for o's key. The result is valid until the
// next call.
func (c *Rounds) gatherFacts(o *Op) *copies.Facts {
	f := c.gatherHistoryFacts(o)
	f.Doubtful = f.Hint.Head.Exists() && c.History.Doubtful(o.Partition(), f.Hint.Head.Version)
	f.Servers = c.Peers.Of(o.Partition())
	f.Want, f.Most = c.Work.wantsValue(o), math.MaxUint32
	if o.Kind == KindLocked && !o.Txn.Admitted {
		// The transaction first locks all its keys, then reserves memory for all their values.
		f.Most = wire.LargeValue
	}
	return f
}

// gatherHistoryFacts collects only the facts that determine which replicas are stale: the hint, settled
// versions, flushes and the GC horizon.
func (c *Rounds) gatherHistoryFacts(o *Op) *copies.Facts {
	f := &c.facts
	var slot reqtable.Slot
	f.Hint = hintOf(c.Hints.Table.Find(o.DB, o.Hash, o.Key, &slot))
	f.Flushed, f.Now, f.Over = c.Hints.Flushes[o.DB].Version, c.Time.Expiry, c.Journal.Expired()
	f.Repair, f.Marked = o.Repair(), c.Peers.DirtyCopies(o.Partition())
	f.Past = c.History.PastOf(o.Partition())
	c.History.Of(o.Partition(), &f.History)
	return f
}

func hintOf(e *reqtable.Slot) copies.Hint {
	if e == nil {
		return copies.Hint{}
	}
	return copies.Hint{Head: e.Head, Owed: e.Owed, Held: e.Acked, Record: e.Record}
}

// allAgree reports whether every replica has this record and no hint contradicts it. This is the fast path
// of nearly every read.
func (c *Rounds) allAgree(o *Op, found *kv.Head) bool {
	return c.Hints.Table.Len() == 0 && !o.Responses.Then.Head.Exists() && o.Responses.All(found) && !c.Hints.Flushed(o.DB, found.Version)
}

// staleCopies returns the replicas that must be sent o.Found, or get a hint for it, before a client sees
// it.
func (c *Rounds) staleCopies(o *Op) reqtable.Copies {
	if c.allAgree(o, &o.Found) {
		return 0
	}
	l := o.Responses.Lacking(c.gatherHistoryFacts(o), o.Found)
	if l.Noted {
		o.WaitSeq = max(o.WaitSeq, c.Journal.Seq)
	}
	if l.Marked {
		c.Hints.Partitions.QueueRepair(o.Partition())
	}
	return l.Copies
}

// lacksValue reports whether the value of o.Found must still be read, for a command or for stale replicas.
func (c *Rounds) lacksValue(o *Op) bool {
	return o.Found.Kind == kv.Live && o.Responses.Value != o.Found && (c.Work.wantsValue(o) || c.staleCopies(o) != 0)
}

// knownAbsent reports whether a delete can be skipped because every replica reported no record or a
// tombstone. A replica that did not respond may hold a newer write, left behind by a router crash.
func (c *Rounds) knownAbsent(o *Op) bool {
	return o.Read() && o.Responses.Silent(o.Found) == 0 && (!o.Found.Exists() || o.Found.Kind == kv.Tombstone && c.staleCopies(o) == 0)
}

// replaceLost rewrites a key whose newest record is permanently lost. It writes the surviving older record,
// or a tombstone, under a new version. If version 2 is lost and version 1 survives, version 3 replaces
// version 1 on all replicas and removes the hint for version 2, which could never be replayed.
func (c *Rounds) replaceLost(o *Op, expired int64) {
	if expired == 0 {
		c.Event(step.Event{Kind: step.EventLost, DB: o.DB, Partition: o.Partition(), Version: c.facts.Hint.Head.Version})
		c.Work.publishLoss(o)
	}
	if o.Lost = true; o.Found.LiveAt(c.Time.Expiry) {
		c.writeRecord(o, kv.Live, o.Found.Expiry, o.ReadValue)
		return
	}
	c.writeRecord(o, kv.Tombstone, 0, nil)
}

// execute continues after the read phase, once the record and any required value are known. It runs the
// commands, or completes the read.
func (c *Rounds) execute(o *Op) {
	c.assertBasis(o)
	if o.Found.Exists() && c.Hints.Flushed(o.DB, o.Found.Version) {
		c.restartRead(o) // the database was flushed during the fetch
		return
	}
	if o.Found.Kind == kv.Live && !o.Found.LiveAt(c.Time.Expiry) {
		c.History.ObserveExpired(&o.Write, o.Found.Expiry)
	}
	if f := &c.Hints.Flushes[o.DB]; f.Seq > c.Journal.Synced {
		o.WaitSeq = max(o.WaitSeq, f.Seq)
	}
	switch o.Kind {
	case KindRound:
		c.runCommands(o)
	case KindLocked:
		c.keyReady(o)
	default:
		c.finishRead(o)
	}
}

// finishRead completes an operation that changed nothing. Replicas that may be stale first get the record,
// or a hint.
func (c *Rounds) finishRead(o *Op) {
	stale := c.staleCopies(o)
	if stale == 0 {
		c.Finish(o)
		return
	}
	if o.Found.Kind == kv.Live && o.Responses.Value != o.Found {
		c.Work.requeueServed(o)
		c.fetch(o)
		return
	}
	c.writeBack(o, stale)
}

// writeBack implements late correction (read repair): it sends the record that was read to the stale
// replicas.
func (c *Rounds) writeBack(o *Op, stale reqtable.Copies) {
	o.Value = o.ReadValue
	if !c.Hints.Reserve(&o.Write, 0) {
		c.Fail(o, fault.Busy)
		return
	}
	o.Head, o.New = o.Found, false
	o.Confirmed, o.Synced = o.Responses.Holders(o.Found)
	o.Confirmed &^= stale
	o.Synced &^= stale
	o.Value = nil
	if o.Found.Kind == kv.Live {
		o.Value = o.ReadValue
	}
	switch ended := c.Hints.Partitions.EndSeq[o.Partition()]; {
	case ended <= c.Journal.Synced || !c.deletesSuspectWrite(o):
		c.Settle(o, stale, 0)
	case c.Failed:
		c.Fail(o, fault.Busy)
	default:
		o.WaitSeq = max(o.WaitSeq, ended)
		c.awaitJournal(o, PhaseHintSync)
	}
}

// deletesSuspectWrite reports whether o deletes a write that a crash may have left on dirty replicas only.
// The removal of that write's hint must be synced first. Otherwise the next start would serve the value
// from the hint while the replicas keep the tombstone.
func (c *Rounds) deletesSuspectWrite(o *Op) bool {
	live := func(k copies.Copy) bool { return k.Head.Kind == kv.Live && k.Head.Version == o.Found.Version }
	return o.Found.Kind == kv.Tombstone && c.History.Suspect.Any(o.Partition()) && slices.ContainsFunc(o.Responses.Copies[:], live)
}
