// Package compactions provides a Pebble compaction scheduler that polls only while a compaction is waiting,
// since timer wake-ups are the main cost of an idle store. It also backs off after a failed compaction.
package compactions
