// Package respserver implements the router's client port. It accepts Redis clients over TCP and TLS, runs a
// resp.Session for each in an event loop, and limits their memory use with backpressure and stall timeouts.
// In a raft group it delays replies until a ReadIndex round confirms the leadership.
//
// Once the request budget is full, the rest of an arriving command goes to the spool, and so does a large open
// transaction. When either is complete, it gets a grant or the single overdraft, and so waits for no other client. A
// command with many keys needs the same for the memory of its statement. The port's tables have shares of the
// router's total (memory_share.go).
//
// # Decisions
//
// A connection chooses each move when it makes it, by a pure function of current facts (move.go), because a stored
// choice could become stale. A seeded model drives the connections over a fake kernel. Rejected: connections in the
// simulator, which would slow every seed.
//
// Unread replies move to the spool (package spool), and so does input that gets no memory (input_spool.go). Of a
// pipeline that is sent before any reply is read, the spool takes mostly the commands, whose replies may be a
// thousand times as long.
//
// A planned demotion first lets workers confirm their jobs while they can still write (planned_stop.go), because
// some workers drop a job whose next command fails.
package respserver
