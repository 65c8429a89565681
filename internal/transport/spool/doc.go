// Package spool moves bytes that wait for a slow client from memory to a bounded file.
//
// A Queue is a FIFO of bytes. They start in memory, and the Spool's goroutine moves them to the disk once the queue's
// owner finds them due. Until that write has returned, they can still be read from memory. So a full, failing or frozen
// disk loses nothing and blocks no caller: the bytes only keep their memory.
//
// All queues share one file, which is unlinked and never synced. Its blocks have checksums, because the kernel reports
// a failed writeback only to a sync.
//
// The file takes at most 1 GiB or a quarter of the space that data leaves free. If data then needs that space too,
// queues are evicted, long and idle ones first.
//
// Rejected: memory reserves for shorter values, which only move the size at which clients stall; unlimited buffers,
// which end in an out-of-memory kill; a file for each client, which doubles the file descriptors.
package spool
