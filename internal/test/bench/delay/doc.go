//go:build linux

// Package delay gives local processes the latencies of separate hosts. It needs Linux 5.19.
//
// A shim process forwards connections with half a round trip in each direction. It also completes each fsync
// and fdatasync after a fixed time, without reaching the disk, so every node seems to have a disk of its own.
//
// With a limit, syncs do reach the disk, and those on a loop device also wait until the limit has allowed all earlier
// writes to it. Unlike a cgroup's limit, this includes the writes of the file system's journal on every kernel.
package delay
