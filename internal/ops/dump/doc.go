// Package dump owns the files that keys are kept in outside of a store.
//
// The formats are Redis' own (RDB) and JSON Lines. RDB is read and written as a stream; JSON Lines hold one
// value in memory at a time. A length that a file announces costs nothing before the bytes have come. The
// library github.com/hdt3213/rdb allocates whatever length a damaged file names, compares no checksum, and
// holds each value in memory.
package dump
