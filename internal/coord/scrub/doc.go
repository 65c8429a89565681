// Package scrub verifies the values on the servers' disks.
//
// Anti-entropy compares versions and checksums that servers keep in memory, so it cannot detect corruption
// on disk. A scan (scan.go) has one server read its replica of one partition, and repairs the corrupt
// values from other replicas. A pass (pass.go) scans every replica of every partition, one at a time. A
// check (scrubber.go) scans the remaining replicas before one is dropped.
//
// The router drives the scrub, and keeps the progress of a pass in the journal. Rejected: servers that
// scrub by themselves, which can neither repair nor tell the router when a drop is safe; trusting the last
// pass before a drop, which may be a day old.
package scrub
