// Package dump reads and writes backup files, in Redis' RDB format or as JSON Lines.
//
// A collection is streamed, one member at a time. A string is streamed in RDB, and held in memory in JSON
// Lines. A length that a file declares causes no allocation until the bytes arrive.
//
// Rejected: github.com/hdt3213/rdb, which allocates any length that a corrupt file declares, verifies no
// checksum, and holds each value in memory.
package dump
