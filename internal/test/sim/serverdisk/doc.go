// Package serverdisk implements the disks of simulated servers, with fault injection.
//
// A disk is either the in-memory model (memstore), or the real value log on a file system that loses any
// part of the unsynced data in a crash. The real engine runs side by side with the model: every result, and
// the state recovered after a crash, must match the model's (model_check.go). The engine compacts
// synchronously, in the calls that make compaction due, so the same calls always leave the same bytes.
//
//test:norace
package serverdisk
