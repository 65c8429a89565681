// Command soak detects resource leaks and latency that grows over time. It needs Linux.
//
// "make soak" runs five phases (PHASES=), each on new stores. Without --phases the command runs only the first.
// The first two inject faults, so they also run the workloads and checks of internal/test/robustness, slowly.
//
// # steady
//
// A store with one router and a store with three run side by side for an hour (DURATION=).
// Each gets small unpipelined commands and transactions over a bounded key set. Every two minutes the
// leader transfers leadership or is paused; with one router a server is paused. No process restarts,
// because that would hide a leak.
//
// The phase fails if:
//
//   - a router passes 384 MiB, a program exits, or nothing is served for a minute;
//   - memory, descriptors, goroutines or disk of the routers or the servers trend upward. After a warm-up
//     the run is cut into three windows. A trend raises both troughs and peaks by more than a tolerance
//     (report.go), and continues into the last window. Runs under 20 minutes do not check all of them;
//   - p99 trends upward, and a fresh store under the same load at the same time is clearly faster;
//   - the raft log grows by less than a million entries an hour.
//
// # sessions
//
// Three routers hold 100,000 collections of all types, of 1 to 50 KiB and 8 KiB on average, beside permanent
// keys. maxmemory is twice their size, with allkeys-lru. For 20 minutes, every collection is replaced once in
// four minutes: it expires, is overwritten by SET, is deleted, or is refilled and trimmed. After two minutes
// the leader and a server are killed, and five minutes later they return.
//
// The phase fails if:
//
//   - a key is evicted, a command gets OOM, or any command fails outside the 10 s after the kill;
//   - used_memory differs from the live data by more than a fifth, not counting what was removed in the last
//     5 s. The check rests during the failover and for 5 s after it;
//   - a key without a TTL does not have its exact contents at the end;
//   - a router passes 1 GiB, a program exits, or a resource trends upward after the first ten minutes;
//   - the load falls behind by a tenth, or the garbage of the outage would have fitted below maxmemory.
//
// # operations
//
// The phase times a backup, FLUSHALL above maxmemory, and a restore, whose keys it verifies. It fails if one
// takes more than 15 times as long as with a tenth of the collections, or if used_memory is wrong 5 s after
// FLUSHALL.
//
// # idle
//
// One store holds only paged collections, and another is empty. Both have one router and no scrub. After the
// collector's first pass, the first may use at most twice the CPU time of the second.
//
// # image
//
// The one-container image runs with a memory limit of 128 MiB for 20 minutes (--image), which needs Docker. It gets the
// load of the phase steady, three million reads of new keys with client tracking, and 300,000 unique scripts. Once a
// second, "docker exec" runs redis-cli and the health check in it.
//
// The phase fails if a process is killed, a command or a probe fails, or memory, descriptors, goroutines or processes
// trend upward. It prints its results, and saves no samples.
//
// # Output
//
// Samples and logs are in chaos-report/soak. "go run ./chaos/soak --bin DIR" tests other binaries.
// "make soak PHASES=sessions ARGS='--collections 3000 --sessions 1m'" is a small run.
//
//test:norace
package main
