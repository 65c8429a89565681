// Package keydir owns the heads of a store's records in memory, in the order of a listing.
//
// A directory has a short list of tables for each partition, one a database. A table is a hash
// table whose places are chosen by the leading bits of the hash. So to walk it is to walk the
// records in the order of their hashes: a listing needs no sort, and no read from the disk.
//
// Records are bytes without pointers, which the garbage collector does not look into. A table grows
// alone: there is never a rehash of everything.
package keydir
