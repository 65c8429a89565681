// Package memory implements the pools that limit the large and medium values in the router's core.
//
// A claim that finds no room in a Pool waits in a queue that gives each client the same number of bytes
// (fair_queue.go). A transaction cannot hold a reservation, and takes a Turn in that queue instead.
//
// ARCHITECTURE.md lists all budgets of the router, their holders and what those wait for.
//
// # Without the spool
//
// While the spool is full or frozen, unread replies wait for their clients. So do the claims behind them, and the
// commands on keys that such a claim keeps locked. Small claims go ahead (small_claims.go).
//
// # Decisions
//
// Few medium values are in flight, so that a backlog waits in the fair queue and not in a server's lane.
//
// Each budget has its own pool or counter. Rejected: one pool for all budgets, whose freedom from deadlock rests on
// what their holders wait for; disconnecting slow clients sooner, because Redis serves them.
package memory
