// Package robustness runs fault scenarios on real stores. It is the runner of the commands in chaos, of the
// integration and e2e tests, and of the resize benchmark.
//
// A [Scenario] is a store, a traffic and a [Fault]. Its run prepares the workloads, injects the fault under
// their load, demands that each makes progress afterwards, waits for convergence, and reads everything back:
//
//   - registers: NOLOSS, FRESH, NOGHOST and CONV of package check, on each replica separately
//   - a job queue with LMOVE, BLMOVE and LREM: no job is lost, doubled or invented
//   - a stream with a consumer group: no entry is lost or delivered after its XACK, IDs rise, and the pending
//     lists are exact
//   - a bank with contended transactions, with and without WATCH: the sum never changes, and every committed
//     transfer counts once
//
// All time limits use the clock of testbed.Now, which excludes waits for a CPU. A run in which less than half
// of the time counted reports liveness as inconclusive. That alone does not fail it.
//
//test:slowrace
package robustness
