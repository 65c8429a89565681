package healing

import (
	"github.com/distributedstorage/ds/internal/coord/listmerge"
	"github.com/distributedstorage/ds/internal/coord/peers"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Bulk early correction serves a reconnected server that has missed much of a partition, at a third of the
// cost of single replays. A job lists the records of another replica, as for a refill, and forwards those
// that match the server's hints. When the server has synced a page, all its hints are cleared. The rest are
// replayed individually: the source may lack a record, or have a newer one.

// maxListedPerHint limits how many records may be listed for each hint.
const maxListedPerHint = 8

// PlanBulkReplay selects the partitions in which a reconnected server gets bulk early correction.
func (c *Healing) PlanBulkReplay(s *peers.Server) {
	for p, copy := range c.Places.PartitionsOf(s.Number) {
		n, maxRecords := c.Hints.Table.Owed(p, copy), uint32(0)
		for _, records := range c.Sweep.parts[p].records {
			maxRecords = max(maxRecords, records)
		}
		if n >= max(1, c.Config.BulkReplayMinHints) && maxRecords <= maxListedPerHint*n {
			c.Hints.Partitions.BulkReplay.Add(p) // the next tick starts them
		}
	}
}

// initBulkJob sets up jb for a partition's bulk replay, and reports whether it can start. If a target
// cannot accept requests now, the next tick retries. If there is no source replica, the hints are replayed
// individually. So are the source's own hints, and those of a hung server, for which the others do not
// wait.
func (c *Healing) initBulkJob(jb *job, p kv.Partition) bool {
	f, ready := refill{from: -1, at: kv.Cursor{Hash: p.First()}, more: true, hintedOnly: true}, true
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); c.Peers.AcceptsRepairs(s) && !s.Hangs() && (f.from < 0 || c.Hints.Table.Owed(p, i) < c.Hints.Table.Owed(p, f.from)) {
			f.from = i
		}
	}
	for i := range c.AllCopies(p).All() {
		if s := c.Peers.ServerOf(p, i); i != f.from && c.Hints.Table.Owed(p, i) > 0 && s.Phase == peers.SessionReady && !s.ShuttingDown && !s.Hangs() && s.Room == wire.CapacityAvailable {
			f.to |= 1 << i
			ready = ready && c.Peers.Accepts(s)
		}
	}
	if f.from < 0 || f.to == 0 {
		c.Hints.Partitions.BulkReplay.Remove(p)
		return false
	}
	if !ready {
		return false
	}
	// The job ends after the transfer; the next sweep compares the replicas.
	*jb = job{active: true, partition: p, gen: jb.gen, copies: f.to | 1<<f.from, checks: 1, refill: f, walk: listmerge.Walk{Pages: jb.walk.Pages}, keys: jb.keys[:0], page: jb.page}
	return true
}

// endRefill ends a job's refill, if it has one.
func (c *Healing) endRefill(jb *job) {
	if jb.refill.hintedOnly {
		c.Hints.Partitions.BulkReplay.Remove(jb.partition)
	}
	jb.refill = refill{}
}

// filterHinted returns the records of a page for which the refill's targets have hints. They are sent in
// the same step, so, as with single replays, nothing newer than a hint can have been garbage-collected.
func (c *Healing) filterHinted(jb *job, page []byte) []byte {
	jb.page = jb.page[:0]
	var e wire.Entry
	var slot reqtable.Slot
	for value, rest, has, ok := wire.NextRecord(page, &e); ok; value, rest, has, ok = wire.NextRecord(rest, &e) {
		n := c.Hints.Table.Find(e.DB, kv.HashKey(e.DB, e.Key), e.Key, &slot)
		if has && n != nil && n.Owed&jb.refill.to != 0 && n.Head == e.Head && !c.EarlyCorrection.awaitsHintSync(n) {
			jb.page = append(wire.AppendRecord(jb.page, &e), value...)
		}
	}
	return jb.page
}
