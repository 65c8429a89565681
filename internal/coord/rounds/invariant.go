package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/copies"
	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
)

// CheckMonotonicRead records the version returned to r and checks invariant 2: a later request never sees
// an older version.
//
// A lower version is legal in two cases: the database was flushed, or the key is absent and its newest record
// may have been garbage-collected.
func (c *Rounds) CheckMonotonicRead(r *Request, h *kv.Head) {
	if r.beforeLoss {
		return
	}
	// A durably expired record counts as absent, so a resync may have left an older one on a replica.
	absent := !h.LiveAt(c.Journal.Expired())
	// The newest record may have been collected since, or before this router started.
	forgotten := absent && r.Before.Seq <= max(c.History.GCHorizon.Through, c.History.Began)
	if h.Version.Less(r.Before) && !c.Hints.Flushed(r.DB, r.Before) && !forgotten {
		step.InvariantViolated(2, "%s returns version %v after a client saw %v", r.Cmd.Name, h.Version, r.Before)
	}
	e := &c.Work.RecentVersions[r.Hash%recentVersionSlots]
	if e.Hash != r.Hash || e.DB != r.DB || e.Version.Less(h.Version) {
		e.Hash, e.DB, e.Version = r.Hash, r.DB, h.Version
	}
}

// checkServedVersion checks invariant 2 for a request that o has served.
func (c *Rounds) checkServedVersion(o *Op, r *Request) {
	if h := o.resultHead(); h.Exists() || !o.recalled { // the filter knows no tombstone's version
		c.CheckMonotonicRead(r, h)
	}
}

// assertBasis checks invariant 4 before o replies with o.Found. It uses the raw responses and the request
// table, independently of copies.Responses.Decide.
func (c *Rounds) assertBasis(o *Op) {
	heard := 0
	for i := range o.Responses.Of.All() {
		if has := o.Responses.Copy(i); has.State >= copies.None && !(has.Corrupt && has.Head.Newer(o.Found)) {
			if heard++; has.Authoritative {
				return
			}
		}
	}
	var slot reqtable.Slot
	if heard < o.Responses.Of.Count() && !o.Responses.HintAtStart.Head.Exists() && c.Hints.Table.Find(o.DB, o.Hash, o.Key, &slot) == nil {
		step.InvariantViolated(4, "read based on %d of %d replicas, none authoritative", heard, o.Responses.Of.Count())
	}
}

// assertSettled checks invariant 1 when o ends: a write succeeds only if each replica has acknowledged it
// or has a hint for it.
func (c *Rounds) assertSettled(o *Op) {
	if o.New && o.Fault == fault.OK && o.Acked|o.Hinted != c.AllCopies(o.Partition()) && !c.Hints.Flushed(o.DB, o.Head.Version) {
		step.InvariantViolated(1, "OK for version %v, acknowledged by replicas %b and hinted for %b", o.Head.Version, o.Acked, o.Hinted)
	}
}

// assertDurable checks the journal's part of invariant 1: the journal is synced up to o.WaitSeq.
func (c *Rounds) assertDurable(o *Op) {
	if o.WaitSeq > c.Journal.Synced {
		step.InvariantViolated(1, "reply released before journal sequence %d was synced (synced: %d)", o.WaitSeq, c.Journal.Synced)
	}
}
