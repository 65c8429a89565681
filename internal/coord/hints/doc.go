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
package hints
