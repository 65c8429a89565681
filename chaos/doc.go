// Command chaos runs fault-injection scenarios against a store in containers.
//
// "make chaos" starts a temporary store in containers, injects faults while clients write and read, heals
// them, and checks NOLOSS, FRESH, NOGHOST, CONV and LIVE. It removes everything afterwards except its
// report, chaos-report/chaos.html. The exit status is 0 if the properties held, 1 for a violation or an
// inconclusive run, and 2 if the run could not start.
//
// Except when the router loses its volume, a job queue of 2,000 jobs runs beside the other clients: workers
// take each job with LMOVE or BLMOVE and acknowledge it with LREM. No job may be lost, doubled or invented.
// A consumer group reads a stream beside it: no entry may be lost or delivered after its XACK, IDs must
// rise, and the pending lists must be exact. "make mixed" has both. "go run ./chaos --help" lists the
// scenarios.
package main
