// Package oracle implements the simulator's linearizability checker for the replies that clients received.
//
// It has its own model of each single-key command that it checks (cell.go). The models use the names,
// options and error texts of internal/command, but do not run its functions: a bug there would otherwise be
// in the checker too. They know nothing of versions, replicas or repairs.
//
// The replies for a key must be those of a single register. The oracle has its own search for a
// linearization (search.go); porcupine is used only in a test, to cross-check that search. Writes that a
// client pipelined must take effect in their order, and its reads must see the writes that it sent before.
//
// All other commands, transactions and scripts are checked together, by one search over several keys
// (collection_search.go). Collections have their own models too. For the many commands on strings, the
// store's functions define the effect, and the check is that each took effect once and atomically.
package oracle
