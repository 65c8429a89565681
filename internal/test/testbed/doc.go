// Package testbed starts stores under test, injects faults into them, and reads their contents.
//
// [Processes] run on this machine, optionally with a fault proxy in each link. [Containers] run in their own
// Compose project. All waits use a [require.Clock], so that a busy machine fails none.
//
// For a store inside the test process, use embedtest.Cluster. That package is public, so it has none of the
// dependencies that only these tests need.
package testbed
