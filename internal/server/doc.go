// Package server runs a storage server. It opens the volume, discovers and connects to the router, feeds
// the router's requests to the state machine in package replica, and makes writes durable by group commit.
//
// A server waits for the reply to its Hello for up to helloTimeout. If the leader freezes at that moment, the
// server tries the other routers only afterwards.
package server
