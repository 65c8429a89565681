// Package oracle owns the verdict on what clients were told.
//
// It has a model of its own for each command that it judges on single keys (cell.go). The models
// use the names, options and error texts of internal/command, but do not run its functions: a
// mistake there would otherwise be in the verdict too. They know nothing of versions, copies or
// repairs.
//
// The answers about a key must be those of one register. The search for an order is the oracle's own
// (judge.go); a test cross-checks it with porcupine. Writes that a client pipelined must take effect in their
// order, and its reads must show the writes that it sent before.
//
// All other commands, transactions and scripts are judged together (joint.go): there the store's
// functions tell what a command does, and the question is whether each took effect whole, in some
// order, and stayed.
package oracle
