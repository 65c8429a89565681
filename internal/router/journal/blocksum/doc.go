// Package blocksum provides a file system that verifies the checksums of large sstable blocks.
//
// Pebble verifies them too. But on a mismatch it searches for a flipped bit, in time that grows with the
// block: 18 seconds for a record of 1 MiB, on each read. With this package the read fails immediately.
package blocksum
