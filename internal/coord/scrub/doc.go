// Package scrub owns the verification of values on the servers' disks.
//
// The sweep compares versions and checksums that servers keep in memory, so it can't notice that a value has
// changed on a disk. A scan (scan.go) has one server read its copy of one partition, and repairs the corrupt
// values from other copies. A pass (pass.go) scans every copy of every partition, one at a time. A check
// (scrubber.go) scans the copies that stay before another copy of their partition is dropped.
package scrub
