// Package keydir implements a store's in-memory index, as in Bitcask. It maps each key to its record's head
// (version, checksum, length, expiry) and to the location of its value.
//
// A Directory has one hash table per partition and database. The leading bits of the hash select the slot,
// so walking a table yields the records in hash order, and a scan needs neither a sort nor a disk read.
//
// Records are stored as plain bytes without pointers, so the garbage collector does not scan them. Each
// table grows independently, so there is never a global rehash.
package keydir
