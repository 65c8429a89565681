// Package journal implements the router's durable storage on Pebble: ordered rows, written with group
// commit.
//
// The rows belong to internal/coord, which encodes them; they hold the request table, the buffer and the
// core's other state. The journal adds its own rows for the volume's Identity, for settings that clients
// have changed and, in a raft group, for the raft log.
//
// # Commits of three routers
//
// A commit is one step in the log (pending_rows.go). Each router keeps the step's hints and times in memory, where a
// deletion cancels a hint. The others reach Pebble with the applied position, before a read, a snapshot or
// the removal of their entries. After a crash, raft applies the rest again.
//
// # Failures
//
// A failed sync is never retried (failstop_fs.go): the disk's contents are unknown after it, and a second sync may
// succeed without writing. A single router reopens its journal instead. Rejected: exiting, which stops all reads for
// one bad sync. One of three routers does exit, because another can lead.
package journal
