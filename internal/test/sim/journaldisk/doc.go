// Package journaldisk implements the journal disk of a simulated router, with fault injection.
//
// A disk is either a simple in-memory model of rows, or the real journal on a file system that drops or
// tears unsynced data in a crash. The real journal runs side by side with the model: every report, and the
// rows recovered after a crash, must match the model's (model_check.go).
//
//test:norace
package journaldisk
