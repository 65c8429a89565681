package step

import (
	"fmt"
)

// The core always checks these invariants, and panics rather than break a guarantee to clients. Servers
// check 6, 7 and 8 (internal/server/replica/invariant.go).
//
//  1. A write succeeds only if each replica has it on disk, or the journal durably holds a hint or a
//     dirty flag for that replica.
//  2. Reads are monotonic: after a client has seen version 2 of a key, no later request sees version 1.
//  3. A key's new version is higher than every version of it that was read.
//  4. A reply is based on an authoritative replica, on all replicas, or on the journal.
//  5. A replica's hint is cleared only when it reports, in its current session, that it has that version
//     or a newer one on disk. A dirty flag is cleared only by a comparison that began after it was set.
//     An unsynced response clears neither. Both are removed when the replica is dropped.
//  9. Only settled tombstones and durably expired records are garbage-collected.
//  10. A hint ends only by acknowledgement, flush or collapse, and each end is counted (hints.Counts). An
//     error says that nothing was done only if the write was neither staged nor sent.
//  11. No client and no server sees a record of a commit group before its commit point, and no write passes a
//     group that has used its key.
//  12. A transaction commits only while the locks, records and watches of its last run are unchanged. It
//     waits only for older transactions.
//  13. A request that can be overtaken holds back the later requests of its client. No write passes an
//     earlier turn of its client.
//  14. Every change of a key reaches the clients that watch it or wait for it.
//  15. While a reservation waits for memory, no other client gets much more than it asks for, or than its own
//     client has just had. Small claims in the headroom are exempt, and so are transactions that must keep wanted
//     keys. A transaction that may be overtaken does not wait for memory with keys that others want.
//
// The expensive checks of 11 to 15 run only in the simulator and in race builds (rounds.StrictChecks).

// InvariantViolated panics with a message that names the violated invariant.
func InvariantViolated(invariant int, format string, args ...any) {
	panic(fmt.Sprintf("coord: broken invariant %d: ", invariant) + fmt.Sprintf(format, args...))
}
