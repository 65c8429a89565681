// Package rounds owns the work on keys: how they are read, how they are written.
//
// A key does one thing at a time. Its round reads the copies, runs the commands that wait, and
// writes what came of them (key_queue.go). Commands that come meanwhile are the next round.
//
// A read asks the copies, and decides how long it waits for them (read.go). From their answers it
// chooses the newest record (internal/coord/copies), and fetches its value if it has not come yet (fetch.go).
// A write goes to every copy that can take it, and the others are owed it (write.go).
//
// Commands over several keys are one step (txn.go). What
// only asks the copies what they have, such as a listing, is no round (query.go). What becomes of those
// whose answer is late, or who wait for the journal, is in timeout.go.
package rounds
