package step

import (
	"fmt"
)

// These invariants are always checked. If one is broken, a promise is about to be broken too, and
// the process stops. Servers check 6, 7 and 8 (internal/server/replica/invariant.go).
//
//  1. A write is answered OK only if each copy has it on disk, or the journal has on disk that the
//     copy is owed it: by a note, or by a mark of its partition.
//  2. If a client was answered version 2 of a key, nobody who asks later is answered version 1.
//  3. A new version of a key is higher than every version of it that was found.
//  4. An answer rests on a copy that vouches, on all copies, or on the journal.
//  5. A note ends as paid for a copy only when that copy answers, in its present session, that it
//     has this version or a newer one on disk. A mark ends only by a comparison that began after it
//     was made. Neither ends by an answer that was not synced. Both end when the copy leaves.
//  9. Nothing is forgotten that is not settled, or has not expired for good.
//  10. A note ends only as paid, flushed or collapsed, and each end is counted (hints.Counts). A
//     client is told that nothing was done only if no frame of its write was sent.

// Broken stops the process, because the invariant with this number does not hold.

func InvariantViolated(invariant int, format string, args ...any) {
	panic(fmt.Sprintf("coord: broken invariant %d: ", invariant) + fmt.Sprintf(format, args...))
}
