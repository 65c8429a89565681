// Package sim implements a deterministic simulation of the store. It runs the router's real core and the
// servers' real replica logic over a simulated network, disks and clock.
//
// Everything runs in one goroutine, in virtual time, so the same commands always have the same outcome,
// frame by frame. The scenarios in testdata specify the store's guarantees (see TestScenarios). Package
// campaign runs random histories with injected faults.
//
// # What is not checked, here or elsewhere
//
//   - Values are corrupted before, during and after replica moves, but never if the only other intact replica
//     may not stay: it is joining or leaving, its partition is dirty, or the router is not serving after a move
//     or resize request. A real disk can fail right after it was verified.
//   - A key whose only up-to-date replica is corrupt gets the error ROTTEN until a client overwrites it, and the
//     store does not converge. The campaign never corrupts the last intact replica of a value.
//   - The checks of deadlines and refusals trust the router's view of whether it serves, and of which servers are
//     connected, slow or dirty. Only the campaign's floors limit how many calls that exempts. Transactions and
//     commands on collections have a deadline only in the calm phase, which has the default budget for transactions.
//   - A read that returns a later write of its own client would pass the oracle. The core keeps the order of a
//     key's commands.
//   - The campaign's scripts have at most 32 keys. It checks that BUSY has a reason, but not that it is prompt,
//     and that all calls end once the load stops, but not that none starves under a lasting load.
//   - The Redis protocol and most commands are not simulated: the oracle has models of nine commands on
//     strings and about forty on collections. The commands are compared with a real Redis.
//   - Collections are not checked under eviction, or for their notifications. After a fault that may have destroyed
//     a collection's own record, its later replies are not checked.
//   - Bloom filters are not in the campaign, and so meet neither three routers nor a standby. A test with its own
//     seeds adds to one through crashes, lost pages and salvages (-filters).
//   - A power loss while the journal is opened, or during a write of more than 64 KiB, is tested only in
//     internal/router/journal. A disk without space for another log segment is tested only in
//     internal/server/store/valuelog. Read errors while a volume is opened are not tested.
//   - A stale backup of the router's disk that looks current: it was started equally often, one server has no
//     later information, and the power fails before another server has connected. No known seed does this.
//   - With three routers, the real journal only mirrors a model of each disk, and has no torn writes or disk
//     errors. The step from a group to --alone --adopt is not simulated. No reply has a deadline, except in
//     the liveness checks and the calm phase. The transport between routers is a model; the real one and the client
//     proxy are tested with real processes.
//   - The liveness checks of three routers first close the links of servers that are in a handshake. Such a
//     server waits 20 s for a leader that is paused just then. All servers reach all routers during a check.
//   - A standby follows a model of the archiver: segments, handovers and function libraries are tested in
//     internal/datatools/archive. Its clock never jumps, and an expiry may be off by any step of the primary's.
//     The reads in progress when it loses a last replica may meet that loss, as on a primary.
//   - A server that was given up during --adopt, and returns with its data: docs/recovery.md describes what
//     happens to writes that only it has, but that is not checked.
//
//test:norace
package sim
