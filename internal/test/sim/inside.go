package sim

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/sim/journaldisk"
)

// What a router tells nobody, and the campaign asks nevertheless (internal/test/sim/campaign/inside.go).
// Of a router that is down only the disk knows something.

// Vitals are those of the core that runs.
func (r *Router) Vitals() (v coord.Vitals) {
	if r.core != nil {
		v = r.core.Vitals()
	}
	return v
}

// Contact is how a server stands with the core that runs.
func (r *Router) Contact(n placement.Server) (c coord.Contact) {
	if r.core != nil {
		c = r.core.Contact(n)
	}
	return c
}

// Uncollapsed is the partitions that could collapse and should, and the core's time.
func (r *Router) Uncollapsed() (at int64, parts []kv.Partition) { return r.core.Uncollapsed() }

// Audit tells what the core has miscounted, and which budget it exceeds.
func (r *Router) Audit() error { return cmp.Or(r.core.Audit(), r.core.AuditBounds()) }

// Idle tells what the core has under way.
func (r *Router) Idle() error { return r.core.Idle() }

// Moves reports whether copies have yet to move.
func (r *Router) Moves() bool { return r.core != nil && r.core.Moves() }

// Moving reports whether the server's copy of the partition is joining or leaving right now.
func (r *Router) Moving(p kv.Partition, n placement.Server) bool {
	return r.core != nil && r.core.Moving(p, n)
}

// Scrub returns the progress of the running core's scrub.
func (r *Router) Scrub() status.Scrub { return r.core.Scrub() }

// Layout is where the core has its copies.
func (r *Router) Layout() *placement.Layout { return r.core.Layout() }

func (r *Router) stored() rows.Stored {
	return func(key []byte) ([]byte, bool) { return r.volume.Row(string(key)) }
}

// Note is what the journal's disk has of a key. The core may know of more copies that hold it.
func (r *Router) Note(db kv.DB, key []byte) rows.Hint {
	n := r.stored().Note(db, key)
	if r.core != nil && n.Head.Exists() {
		n.Held |= r.core.Held(db, key)
	}
	return n
}

// Changing reports whether the note of a key is about to change: the disk may have that, or not
// yet.
func (r *Router) Changing(db kv.DB, key []byte) bool {
	record := string(rows.RecordKey(db, key))
	changes := func(s journaldisk.Step) bool { return s.Changes(record[1:]) }
	return slices.ContainsFunc(r.steps, changes) || slices.ContainsFunc(r.doubtful, changes)
}

// Forgets reports whether the core has a note of a key that the journal's disk lacks, or the other
// way round, and no change to it is on its way there.
func (r *Router) Forgets(db kv.DB, key []byte) bool {
	return r.Up() && !r.failed && r.core.Noted(db, key) != r.stored().Note(db, key).Head.Exists() && !r.Changing(db, key)
}

// Dirty reports whether a server is owed a whole partition, as the journal's disk has it.
func (r *Router) Dirty(n placement.Server, p kv.Partition) bool { return r.stored().Dirty(n, p) }

// Applied is the highest apply sequence that the journal's disk knows of a server.
func (r *Router) Applied(n placement.Server) uint64 { return r.stored().Applied(n) }

// Apart is how far the wall clock was ahead of expiry time, as the journal's disk has it.
func (r *Router) Apart() int64 { return r.stored().Apart() }

// Debts is the rows of the journal's disk that are there only as long as something is owed or in
// doubt.
func (r *Router) Debts() (left []string) {
	for _, key := range r.volume.Keys() {
		switch rows.ReadRow([]byte(key), nil).Kind {
		case rows.RowHint, rows.RowRecord, rows.RowDirty, rows.RowSuspect:
			left = append(left, key)
		}
	}
	return left
}

// Rot flips a bit of the value that the journal's disk has of a key. It reports whether there is
// one.
func (r *Router) Rot(db kv.DB, key []byte) bool {
	row := string(rows.RecordKey(db, key))
	_, there := r.volume.Row(row)
	if there {
		r.volume.Rot(row)
	}
	return there
}
