// Package raftnode implements the driver and transport for the state machine in internal/router/raftcore.
// It supplies ticks, disk writes and connections to the other routers, and carries out the effects.
//
// One goroutine steps the state machine, and never waits for a disk or a socket. Another one writes to the
// journal. Each pair of routers has a session of two connections, so that heartbeats never wait behind log
// entries or snapshots.
//
// Raft repeats an unanswered append for each heartbeat response, so the leader drops those repeats
// (internal/router/raftcore/replication.go). Rejected: priorities on one connection, which do not help
// against bytes that are already in the socket's buffer.
package raftnode
