// Command mixed runs a chaos test on local processes. It needs Linux.
//
// "make mixed" runs three routers and four servers as processes for 30 minutes (DURATION=), under load. It
// injects rounds of up to four overlapping faults, drawn from SEED=. FAULTS=pause,wipe aims a run at some
// kinds, and "go run ./chaos/mixed --bin DIR" tests other binaries.
//
//   - pause, kill: any set of processes stops for 0.5 to 5 s; one is killed and restarted
//   - hung-disk, slow-disk, full-disk: the syncs of a process hang or take up to 800 ms; another program
//     fills its disk
//   - slow-link, one-way-link: between a router and one other router, both, or the servers
//   - descriptors: a process can open few more files, or none
//   - wipe: a router loses its volume after 100,000 keys were written with a server down, and is refilled
//     at 100 Mbit/s
//   - resize, backup: replicas move between three and four servers; a backup is made under transactions
//
// Before the rounds, each of these fixed sequences runs once (sequences.go):
//
//   - kill-each-server, pause-each-server: each server in turn, until it counts as down
//   - kill-all-servers, pause-all-servers: all servers at once, until writes are buffered
//   - kill-replicas: both replicas of some keys, which return in either order
//   - kill-leader, pause-leader: the leader, until another router leads
//   - kill-together: the leader with a server while another server is down, and then all processes
//   - stop-all: all processes stop cleanly, and start again
//
// Meanwhile the store is archived to a local S3 server. During the rounds, the archiver is killed and the bucket is
// cut off, in turns.
//
// The run stops at the first violation of these rules, and otherwise ends with the checks of package
// internal/test/robustness.
//
//   - LIVENESS: while two healthy routers reach each other, some router answers within 5 s of the last
//     change of faults. It also reads and writes, unless two servers are impaired. Writes are not required
//     while a disk is full
//   - PROBE: /healthz, /readyz and dsctl status do not pass for 5 s while nothing is served. /serving and
//     /leads do not pass for 5 s while their own router answers no client
//   - RECOVERY: within 15 s after a round, or 30 s after a wipe, every router serves and has its vote, and
//     every server is connected
//   - CRASH: no process panics, and none exits unless it lacked disk space or descriptors
//   - MOMENT: a backup that succeeds is a point-in-time snapshot
//   - ARCHIVE: every restore point has all the money, each job once, and the jobs acknowledged before it.
//     Points resume after the faults
//
// Time in which a process waits for a CPU does not count toward these limits, up to nine tenths of it. The
// output says how much time counted, and how many faults of each kind were applied or skipped. The disk
// faults need root and strace; without them they are reported as skipped. A seed repeats the faults, but
// not the timing. Logs, and after a violation the goroutines and metrics of each process, are in
// chaos-report/mixed.
//
//test:norace
package main
