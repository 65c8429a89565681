// Package raftnode drives the state machine of internal/router/raftcore: it gives it ticks, its disk and its
// connections to the other routers, and carries out its effects.
//
// One goroutine steps the state machine, and never waits for a disk or a socket. Another one writes to
// the journal. Each pair of routers has a session of two connections, so that heartbeats never wait
// behind log entries or snapshots.
package raftnode
