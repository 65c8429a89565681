// Package journal implements the router's durable storage on Pebble: ordered rows, written with group
// commit.
//
// The rows belong to internal/coord, which encodes them; they hold the request table, the buffer and the
// core's other state. The journal adds its own rows for the volume's Identity, for settings that clients
// have changed and, in a raft group, for the raft log.
package journal
