// Package digest implements an order-independent checksum of a set of records. Anti-entropy compares the
// replicas of a partition by their digests.
//
// A digest is the sum of the records' hashes. Unlike a Merkle tree, it is updated in place and needs no key
// order. Partitions whose digests differ are repaired key by key, in both directions.
package digest
