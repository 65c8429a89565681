// Package fakeprimary stands in for a Redis with the types and modules that Debian's Redis lacks.
//
// It is a proxy for a store, and adds a replication stream that the test writes.
package fakeprimary
