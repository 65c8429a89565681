// Command soak detects resource leaks and latency that grows over time. It needs Linux.
//
// "make soak" runs a store with one router and a store with three side by side for an hour (DURATION=).
// Each gets small unpipelined commands and transactions over a bounded key set. Every two minutes the
// leader transfers leadership or is paused; with one router a server is paused. No process restarts,
// because that would hide a leak.
//
// The run fails if:
//
//   - a router passes 256 MiB, a program exits, or nothing is served for a minute;
//   - memory, descriptors, goroutines or disk of the routers or the servers trend upward. After a warm-up
//     the run is cut into three windows. A trend raises both troughs and peaks by more than a tolerance
//     (report.go), and continues into the last window. Runs under 20 minutes do not check all of them;
//   - p99 trends upward, and a fresh store under the same load at the same time is clearly faster;
//   - the raft log grows by less than a million entries an hour.
//
// Samples and logs are in chaos-report/soak. "go run ./chaos/soak --bin DIR" tests other binaries.
package main
