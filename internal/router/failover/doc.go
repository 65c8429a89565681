// Package failover runs a router as one member of a three-node raft group.
//
// The leader runs a router.Router, the "core", on the replicated journal. Followers proxy client
// connections to it. Losing leadership discards the core, as kill -9 would: none of its state is reused.
package failover
