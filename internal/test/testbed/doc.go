// Package testbed owns stores under test. It starts them, breaks them, and reads what they hold.
//
// [Processes] run on this machine, with a proxy in each link; [Containers] run in a Compose project
// of their own. A store inside the test's own process is an embedtest.Cluster: that package is public, so it
// brings along nothing that only these tests need.
package testbed
