// Package respserver implements the router's client port. It accepts Redis clients over TCP and TLS, runs a
// resp.Session for each in an event loop, and limits their memory use with backpressure and stall timeouts.
// In a raft group it delays replies until a ReadIndex round confirms the leadership.
package respserver
