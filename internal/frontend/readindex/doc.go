// Package readindex decides when the leader of three routers may reply. A reply waits until a quorum has
// confirmed the leadership in a round that started after its command arrived (raft ReadIndex). This keeps a
// deposed leader from serving stale reads.
//
// The package is pure. Its drivers are internal/frontend/respserver and the simulator.
package readindex
