// Package digest owns the digest of a set of records.
//
// Equal sets have equal digests, whatever the order of their records. Copies are compared by their
// digests (anti-entropy).
//
// It is a sum of the records' hashes: it is updated in place, and needs no order, as a Merkle tree would.
// Partitions that differ are repaired key by key, both ways.
package digest
