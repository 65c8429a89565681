// Package children starts and supervises a router's child processes: the archiver, dumps and the indexer. Each is a
// run of dsctl, which keeps its heap and its crashes away from the router.
//
// The leader runs the archiver (archiver.go) and dumps (dumps.go). So one setting turns the archive on in every
// deployment, and the router has neither an S3 client nor a second implementation of the backup. The router raises the
// archive's alarm, because a dead archiver reports nothing. Every router runs an indexer (indexer.go) while the store
// has indexes.
//
// A child passes socket pairs over its standard input, and so needs no credentials. It is of its router's release
// (program.go), so the indexer's link needs no version.
package children
