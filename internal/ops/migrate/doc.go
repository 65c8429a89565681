// Package migrate implements the live migration of a Redis, a Redis Cluster or another store.
//
// A Migration has three steps. Check inspects both sides and writes nothing. Copy scans every primary of the
// source, follows its changes, and cuts over when the caller tells it to stop. Verify compares both sides.
//
// Replication is state-based. CLIENT TRACKING reports the names of changed keys, and each named key is read
// again, so the order of the notifications does not matter. Whenever a change may have gone unreported (a
// lost connection, FLUSHDB, SWAPDB, a failover, resharding), the source is scanned again. A source without
// CLIENT TRACKING is scanned continuously.
//
// A collection that has changed is copied again as a whole, and replaces the store's in one transaction.
//
// The ledger holds a fingerprint of each key as it was copied. A key is overwritten or deleted only while
// the store still has that fingerprint, which protects the writes of clients that have already switched.
//
// Where to look:
//
//   - ledger.go decides what happens to a key; it does no I/O
//   - copy.go runs the phases, and replicator.go does the work for one primary
//   - source.go and cluster.go connect to the source and notice unreported changes
//   - values.go and collections.go have all that depends on the type of a value
//   - target.go writes to the store
//
// Rejected: PSYNC, which managed services forbid, and keyspace notifications, which need CONFIG SET. Rejected
// too: DUMP, which blocks a Redis for as long as it takes to serialize the largest key.
package migrate
