package sim

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rounds"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// This file exposes internal state of a router, which no client can see, to the campaign's invariant
// checks. For a router that is down, only the state on disk is available.

func init() { rounds.StrictChecks = true }

// Vitals returns the running core's counters, or the zero value.
func (r *Router) Vitals() (v coord.Vitals) {
	if r.core != nil {
		v = r.core.Vitals()
	}
	return v
}

// MemoryWaiters returns what waits for memory in the running core.
func (r *Router) MemoryWaiters() coord.MemoryWaiters { return r.core.MemoryWaiters() }

// Progress returns how far the running core's writes have come.
func (r *Router) Progress() coord.Progress { return r.core.Progress() }

// HasHint reports whether a running core has a hint for the key.
func (r *Router) HasHint(db kv.DB, key []byte) bool { return r.core != nil && r.core.HasHint(db, key) }

// Contact returns the running core's view of a server, or the zero value.
func (r *Router) Contact(n placement.Server) (c coord.ServerState) {
	if r.core != nil {
		c = r.core.ServerState(n)
	}
	return c
}

// Uncollapsed returns the core's time, and the partitions whose hints can and should be collapsed into a
// dirty flag.
func (r *Router) Uncollapsed() (at int64, parts []kv.Partition) { return r.core.Uncollapsed() }

// Audit returns an error if the core's accounting is wrong, or a budget is exceeded.
func (r *Router) Audit() error { return cmp.Or(r.core.Audit(), r.core.AuditBounds()) }

// AuditCached returns an error if the core's record cache or key filter contradicts the disks about a key.
func (r *Router) AuditCached(db kv.DB, key []byte) error {
	return r.core.AuditCached(db, key, r.readStoredHead)
}

func (r *Router) readStoredHead(n placement.Server, db kv.DB, key []byte) (kv.Head, bool) {
	s := r.w.Servers[n]
	if !s.Alive() || !s.LinkedTo(r) || !s.welcomed || s.orphan {
		return kv.Head{}, false
	}
	head, _ := s.store.Head(db, key)
	// Only a fault injector stores a version of epoch 0, and it does so without the core's knowledge.
	injected := head.Exists() && head.Version.Epoch() == 0
	return head, !injected
}

// Idle returns an error that describes the core's work in progress, or nil if there is none.
func (r *Router) Idle() error { return r.core.Idle() }

// Moves reports whether any replicas still have to move.
func (r *Router) Moves() bool { return r.core != nil && r.core.Rebalancing() }

// Moving reports whether the server's replica of the partition is joining or leaving right now.
func (r *Router) Moving(p kv.Partition, n placement.Server) bool {
	return r.core != nil && r.core.Moving(p, n)
}

// Scrub returns the progress of the running core's scrub.
func (r *Router) Scrub() status.Scrub { return r.core.Scrub() }

// Layout returns the core's placement of replicas.
func (r *Router) Layout() *placement.Layout { return r.core.Layout() }

// StoredDB returns the database in which the core stores a client's keys.
func (r *Router) StoredDB(db kv.DB) kv.DB { return r.core.StoredDB(db) }

func (r *Router) stored() rows.Stored {
	return func(key []byte) ([]byte, bool) { return r.volume.Row(string(key)) }
}

// Note returns the hint for a key on the journal's disk. Its Held set also includes the replicas that only
// the running core knows about.
func (r *Router) Note(db kv.DB, key []byte) rows.Hint {
	n := r.stored().Hint(db, key)
	if r.core != nil && n.Head.Exists() {
		n.Acked |= r.core.AckedCopies(db, key)
		if r.core.DefersHintRemoval(db, key) { // all replicas have acknowledged the record
			n.Acked |= n.Owed
		}
	}
	return n
}

// Changing reports whether a change to a key's hint is in flight, so that the disk may or may not have it.
func (r *Router) Changing(db kv.DB, key []byte) bool {
	record := string(rows.RecordKey(db, key))
	changes := func(s journaldisk.Step) bool { return s.Changes(record[1:]) }
	return slices.ContainsFunc(r.steps, changes) || slices.ContainsFunc(r.inDoubt, changes)
}

// DefersHintRemoval reports whether the core has ended a key's hint, and has yet to tell the journal.
func (r *Router) DefersHintRemoval(db kv.DB, key []byte) bool {
	return r.Up() && r.core.DefersHintRemoval(db, key)
}

// Forgets reports whether the core and the journal's disk disagree on whether a key has a hint, although no
// change to it is in flight or deferred.
func (r *Router) Forgets(db kv.DB, key []byte) bool {
	if !r.Up() || r.failed || r.core.HasHint(db, key) == r.stored().Hint(db, key).Head.Exists() {
		return false
	}
	return !r.Changing(db, key) && !r.core.DefersHintRemoval(db, key)
}

// Dirty reports whether a server's replica of a partition is dirty, according to the journal's disk.
func (r *Router) Dirty(n placement.Server, p kv.Partition) bool { return r.stored().Dirty(n, p) }

// Applied returns a server's highest apply sequence, according to the journal's disk.
func (r *Router) Applied(n placement.Server) uint64 { return r.stored().Applied(n) }

// Apart returns how far the wall clock was ahead of expiry time, according to the journal's disk.
func (r *Router) Apart() int64 { return r.stored().WallOffset() }

// Debts returns the keys of the journal rows that exist only while replication is pending or in doubt:
// hints, their records, dirty flags and suspect intervals.
func (r *Router) Debts() (left []string) {
	for _, key := range r.volume.Keys() {
		switch rows.ReadRow([]byte(key), nil).Kind {
		case rows.RowHint, rows.RowRecord, rows.RowGroup, rows.RowDirty, rows.RowSuspect:
			left = append(left, key)
		}
	}
	return left
}

// CorruptRecord flips a bit of a key's value in the journal. It reports whether the journal has such a
// value.
func (r *Router) CorruptRecord(db kv.DB, key []byte) bool {
	row := string(rows.RecordKey(db, key))
	_, there := r.volume.Row(row)
	if there {
		r.volume.CorruptRow(row)
	}
	return there
}

// Jobs returns the core's counts of redelivery.
func (r *Router) Jobs() step.JobCounts { return r.effects.Jobs }
