// Package feed implements the change feed, from which a client builds a continuous backup or a dump. Package
// changes has its format.
//
// Each new record is copied to a bounded backlog in memory when it gets its version (backlog.go). A cut is
// appended once a second. Any trouble closes the feed. The reader then opens it again at the position of its
// last cut (position.go), and a catch-up scan adds the records that it has missed (scan.go). A hold on
// tombstone GC lets that scan see deletions (hold.go). A base is the same scan for all versions.
//
// A write that changes only an expiry is fed without its value (renewal.go).
//
// A promoted standby continues the archive of the former primary (succession.go).
//
// A dump is a stream of its own with one base and one cut (dump.go). It ends with its connection, so it
// writes nothing to the journal.
//
// These rules make each complete cut a state that a crash could have left:
//
//  1. A cut lies between two commits, and one precedes each flush. Otherwise a restore has half of a
//     transaction, or lacks the last second before an accident.
//  2. A cut can be read only once its versions are settled, their commit groups have replied, and its
//     flushes are synced. Otherwise the archive has a write that a crash undoes. The versions alone do not
//     tell, because a staged record takes the version of the next write to its key.
//  3. After a break, no cut is complete until the catch-up has ended. Otherwise one account is from before a
//     missed transfer, and the other from after it.
//  4. A scan starts after the feed has opened, and waits as a cut does. Otherwise a write in flight is in
//     neither.
//  5. Tombstones and expired records are held until the reader has stored them, and a weaker hold is synced
//     before GC uses it. Otherwise every restore revives a key that was deleted during a break.
//  6. The hold ends after an hour without progress, and sooner if a server is nearly full. Otherwise a
//     forgotten archiver fills the store.
//  7. Suspect versions are fed when a read has settled them, and are scanned again once they have cleared.
//     Otherwise a version that was only on a server that was down wins later, unnoticed.
//  8. An adoption, the loss of a last clean replica and a leader of an earlier release force a base. Records
//     change without new versions then, or the hold was ignored. A store that runs on older copies of all
//     volumes is refused, as another store is. Otherwise a staging copy displaces the data of the original.
//     To detect that, the journal learns of each cut before the reader does.
//  9. Clients never wait for the reader. A full backlog closes the feed, a scan uses at most a quarter of
//     any request limit, and a base yields to clients as repairs do.
//
// # Decisions
//
// Only the servers' capacity shortens the hold, and then to ten seconds. Held tombstones do not count toward
// maxmemory. Rejected: ending the hold at once, or at maxmemory, which would cost a full cache a base for each
// failover.
//
// An archive belongs to one history of one store (rule 8). The price is that a store that is rolled back to copies
// of its volumes needs a new prefix too.
//
// A promotion is a failover for the archive (succession.go). The price is a base if the sites' expiry clocks
// disagree. Rejected: a clock and flushes for each owner in the archive, which every reader would have to apply.
package feed
