// Package raftcore is the state machine of three routers that replicate one log. It is pure: the driver
// (internal/router/raftnode) and the simulator give it inputs and carry out its effects.
//
// The raft library elects the leader and replicates the log. A Member adds admission of volumes (membership.go),
// atomic steps (chunking.go), ReadIndex rounds, log retention for snapshots (replication.go), and a watchdog
// that makes a leader serve or step down (watchdog.go). Disk writes are asynchronous (disk.go), so the
// state machine keeps ticking, voting out leaders and answering heartbeats while its disk hangs.
//
// A member is its volume, not its number. An empty volume gets a new ID, and gets a vote once it has all
// rows. So a member that has lost its state never votes with it.
//
// A group is founded in the same way. When all three members report that they were never in a group, one
// of them starts alone and admits the others. It serves no client until they have joined. From then on
// each volume knows the group, so two empty volumes can never start a second store.
//
// Raft's terms are the epochs of the cores. Each leader has its own term, and an entry of that term is on
// two disks before the core starts. Rejected: a count of failovers in the log, which is one more entry to
// wait for and says the same.
//
// A volume that loses the end of its log, or is restored from a copy of its latest run, is detected only
// by a member that knows better: a running leader that has its acknowledgements, or a follower that has
// applied the missing entries.
package raftcore
