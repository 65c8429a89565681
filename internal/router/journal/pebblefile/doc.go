// Package pebblefile checks, corrects and reads Pebble's files without opening the database.
//
// Pebble takes corruption in its manifest, or in the last block of its WAL, for a torn write. It drops the
// rest, and deletes the files that held it. CheckLogs detects that first. Pebble also has no repair tool:
// Correct reverts flipped bits, and Scavenge reads what remains after any other damage.
package pebblefile
