// Package compactions owns when Pebble looks whether a compaction that waits may run.
//
// It looks only while one waits: what an idle store costs is that it wakes up.
package compactions
