// Package raftnode implements the driver and transport for the state machine in internal/router/raftcore.
// It supplies ticks, disk writes and connections to the other routers, and carries out the effects.
//
// One goroutine steps the state machine, and never waits for a disk or a socket. Another one writes to the
// journal. Each pair of routers has a session of two connections, so that heartbeats never wait behind log
// entries or snapshots.
package raftnode
