// Package psync receives the replication stream of a Redis, as a replica does.
//
// A Feed keeps the snapshot and the commands after it on disk, as a History. One goroutine, the follower,
// takes that from Feed.Await and reads it at its own pace.
package psync
