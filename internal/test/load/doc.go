// Package load owns the clients of a run: writers of unique values that record what they were told.
//
// They are for judging a store. Those that measure one are in internal/test/bench/load: they cost little, and take
// whatever else than success for an error.
package load
