// Package valuecache caches values outside the Go heap, so that a read needs no system call or disk access.
//
// An entry is never the only copy of a value, and may be stale: the caller verifies it against the record's
// checksum. Entries can therefore be evicted at any time, and a writer need not invalidate them first.
//
// The memory is divided into blocks that are filled sequentially. When no block is free, eviction recycles
// the next one and keeps its recently read entries (the CLOCK algorithm). There are no size classes, so the
// cache adapts to any distribution of value lengths.
package valuecache
