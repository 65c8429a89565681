// Package server runs a storage server. It opens the volume, discovers and connects to the router, feeds
// the router's requests to the state machine in package replica, and makes writes durable by group commit.
package server
