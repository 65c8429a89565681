// Package hints tracks the writes that replicas have missed (hinted handoff).
//
// When a replica lacks a key's newest record, a hint records that in the request table (package reqtable)
// and in the journal. Records that no server has yet form the buffer (buffer.go). If there are too many
// hints, those of a partition collapse into a dirty flag (dirty region log): the replica may then lack
// anything in that partition.
//
// Hints and dirty flags never expire. A hint ends when the replica acknowledges the record, when its
// database is flushed, or when a dirty flag replaces it. A dirty flag is cleared when anti-entropy finds
// the replica equal to one that has missed nothing, or to all others.
//
// The package also assigns versions and tracks which are settled, including across router crashes
// (settled.go).
//
// # Decisions
//
// The hints of a commit group share one journal row (group_row.go). A second row marks those that end before the
// others, and a start gives each hint that it finds its own rows. Rejected: leaving an ended hint unmarked until its
// row goes, with which a crash would revive a key that was deleted meanwhile; one log of such rows, whose oldest
// record would keep all later ones.
//
// After a router crash, reads write suspect versions back (suspects.go) until the sweep has found the partition's
// replicas equal. Rejected: servers that list their latest writes to a new router. Either requests would wait for
// servers that are down, or the write-back would still be needed.
package hints
