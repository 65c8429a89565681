// Package blocksum owns the check of large blocks of Pebble's sorted files.
//
// Pebble checks them too. But when a checksum is wrong it searches for the flipped bit, in a time
// that grows with the block: 18 seconds for a record of 1 MiB, at each read. Here the read fails at
// once.
package blocksum
