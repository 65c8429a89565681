// Package transfer implements online backup, restore and export.
//
// A backup reads the router's change feed (capture.go), which delays no writer.
//
// A router up to 0.4.0 has no such dump, a user may lack the permissions, and a slow connection may not keep
// up with the writes. The backup then uses ordinary commands (snapshot_reader.go), as follows.
// Client tracking reports each key that changes, and
// those keys are read again until none is left, which yields a point-in-time snapshot. CLIENT PAUSE only
// forces this loop to converge. The largest collections are not read again: the backup takes a new DS
// SNAPSHOT of each, and reads the last one after the loop. Function libraries are read in each round.
//
// A restore replaces a small collection in one transaction, and loads a large one with package staging.
//
// Rejected: servers that retain their log as of a given position. Hinted and buffered records would need a
// second mechanism, and a slow reader would fill the disk. Rejected too: copy-on-write of the old record at
// a key's first write, which would add a read to that write.
//
// A restore loads a stream with DS XLOAD. Rejected: XADD and XCLAIM, which cannot recreate a pending entry
// that was deleted.
//
// # Longer tests
//
// The first command restores your own dump files, and compares the store with redis-server and with its own
// backup. The second takes backups while workers move a million jobs between queues.
//
//	DS_DUMPS='DIR/*.rdb' go test ./internal/datatools/transfer -run PublicDumps
//	go test -v ./internal/datatools/transfer -run BackupOfBusyQueues -jobs 1000000
//
// # Cost of a backup with ordinary commands
//
// The backup holds snapshots of collections and streams in the router, and reads them at its end, so their
// size does not lengthen the pause. Until one is read, the servers keep the parts of it that clients
// replace or delete. A snapshot takes 1 to 5 KiB. Together they may take a quarter as much memory as
// --large-budget, which is 64 MiB in a router with 1 GiB. If not all fit, the smallest collections are read
// again after each change, like strings.
//
// While a backup pauses writes to catch up, it serves the waiting clients once a second. If that is not
// enough, the pauses double, up to about nine seconds.
package transfer
