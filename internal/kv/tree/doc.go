// Package tree implements the storage format of collections: hashes, lists, sets, sorted sets, streams.
//
// A collection is one or two counted B+trees of items, each a key and a value. Every change is a splice: at a
// rank, remove some items and insert at most one.
//
// A small collection stores its items in the record of its key. A large one is paged: its nodes are pages,
// which are hidden, immutable records. The record of its key holds the roots, and a log of the splices since
// the roots were written:
//
//	small  | 0 | length | leaf | length | leaf |
//	paged  | 1 | tree ID | checkpoint ID | root | root | splice | splice | …
//
// So a command writes one record, whatever the collection's size. When the log is long, a checkpoint writes
// the changed nodes as new pages (copy-on-write). A later write of the key names the new roots and truncates
// the log: the swap. Then the replaced pages are garbage.
//
// A change in the middle of a tree waits in a buffer of an inner node, and moves down later (buffer.go).
// So a checkpoint of changes at random places writes far fewer pages than there are leaves that they affect.
// A change of a few bytes takes little room there as a patch (patch.go).
//
// The trees in memory are a cache of the record and its pages. They are compared with the record before each
// use, and rebuilt from the log if they differ. So a failed write needs no rollback.
//
// The package does no I/O. See Reader for what happens when a page is not in memory.
package tree
