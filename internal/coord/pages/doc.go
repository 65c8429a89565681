// Package pages manages the hidden records of large collections (see package tree).
//
// It reads the pages that commands lack (read.go), writes checkpoints (checkpoint.go), runs long commands
// (long_run.go), serves snapshots (snapshot.go) and deletes garbage (garbage.go, collector.go), which it
// keeps out of the store's size (usage.go). It does so with ordinary requests, as a client would. So pages
// are replicated, hinted, repaired and rebalanced like any other record.
//
// It also purges the expired fields of hashes of any size (field_purge.go), and finds damaged collections
// (damage.go, inspection.go). On a standby it does none of this, and only reads pages (passive.go).
//
// These rules keep a record from naming a page that does not exist. Each comes with the history that it
// prevents.
//
//  1. A page ID contains the epoch, so it is never reused. Otherwise version 2 of a key names page 7 and
//     reaches one replica, the router crashes, the next one writes another page 7, and version 2 reappears.
//  2. A record names only pages that a server has synced (on_server.go). Otherwise a crash, or the loss of
//     the journal, leaves a root that no server has.
//  3. Pages are deleted only after the record that replaces them is settled, and a server has synced it,
//     whatever the durability setting. Otherwise a power loss, or the loss of the journal, keeps the
//     deletions and loses the record.
//  4. A tree's anchor is on a server before its first page, and a transaction that moves a tree to another
//     key first rewrites the anchor. Otherwise the collector looks in the wrong key and deletes the tree.
//  5. The collector acts only on records that no suspect version can replace, and rewrites a record to make
//     it so. Otherwise version 2 names new pages and is only on a server that is down, and the collector sees
//     version 1 and deletes them.
//  6. The collector spares the pages of a running checkpoint, and all later ones. No record names them yet.
//  7. A tree that a stale replica may name leaves a marker when it is deleted (markers.go). Otherwise the
//     journal is lost, and that replica revives the key without its pages.
//  8. After a loss of records, no older page is deleted until all keys are inspected. Otherwise both names of
//     a renamed key exist, and a DEL of one damages the other.
//
// # Decisions
//
// A long reply is read from a snapshot (snapshot.go, internal/frontend/resp/reply_stream.go). A copy of the
// record is one, as long as a pin keeps its pages. The key is released at once, and the reply is sent as
// fast as the client reads. Backups use the same snapshots. Pages and replies, streamed or not, draw on the
// budget for large values (internal/coord/rounds/reply_memory.go).
//
// A long command runs as a coroutine (long_run.go). Only the core resumes it, so the simulator still decides
// the order. It sends its pages a few at a time, because clients' writes wait for the same fsyncs. RENAME and
// MOVE rewrite a tree's anchor in such a run, so they keep their place in a pipeline. Rejected: queuing again
// to lock the anchor, which would stall the pipeline.
//
// Garbage is deleted where it arises (garbage.go): replaced pages, and the tree of a deleted key, once that
// write is synced. Servers tell the router of the two ends that it can't see. They list expired keys
// (internal/coord/expire.go), and report the record that a plain SET replaces (internal/coord/rounds/replaced.go).
//
// A collector finds the rest, after a flush or a crash (collector.go), through the trees' anchors. Garbage
// never counts against maxmemory, even before it is found (usage.go). Rejected: periodic passes, whose work
// grows with the data.
//
// The servers alone hold whole collections (on_server.go), because an adoption has nothing else. During an
// outage, new pages get IDs in partitions that have a replica, and deletions wait until a server has the
// key's new record. After any loss, an inspection of all keys (inspection.go) removes the collections that
// a stale replica has revived without pages, and counts the damaged ones. Rejected: deleting every damaged
// key, which may be salvaged.
//
// A standby defers only the deletions of pages that a snapshot pins (passive.go). A restart forgets those, which
// wastes at most the snapshot's size on disk until the next reload or promotion. A reload first erases all pages,
// because two histories can share a page ID.
package pages
