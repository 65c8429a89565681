// Package router implements the router process. It drives coord.Core with sockets, the journal and a clock.
//
// The core makes every decision and performs no I/O; this package executes its effects. One mutex guards
// the core. A goroutine with inputs locks it once per batch and steps the core. Before unlocking, it queues
// the effects in the link outboxes, the journal and the client connections, so each connection sees them in
// the order in which they were decided. Socket writes happen after the lock is released; with several event
// loops, each writes to its own clients.
//
// Router starts, steps and stops the core, and reports its health. Parts with their own state do the rest,
// chiefly serverPort (links), frontend (ports for clients), clientTable (replies) and journalRecovery.
//
// Package children runs dsctl for the archive, dumps and search.
//
// The stop that leaves no quorum completes the archive (archive_stop.go, internal/router/failover/last_stop.go).
// Rejected: doing so at every handover, which would make clients wait for the bucket.
//
// A store that starts holds its writes until its archiver has looked for a handover of the archive, for 5 s at most
// (archive_owner.go). A failover holds none. Rejected: refusing writes until the bucket responds, which would make
// every restart depend on it.
//
// Every router runs an indexer as a child, but only while there are indexes, so a new leader has the
// rows in memory. The leader reads the definitions when its core has written them, and tells the followers. The
// indexer too reaches the store through inherited sockets, and needs no password or certificate.
package router
