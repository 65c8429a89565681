// Package control implements the indexer's decisions, without goroutines, clocks or I/O.
//
// A Tracker holds the phase of one index and the changes that it has yet to apply, and says which requests may use
// its rows. Budget divides the memory, ChooseVictim picks the index that gives way, and Recovery decides when such
// an index is built again.
package control
