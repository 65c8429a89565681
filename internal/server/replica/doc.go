// Package replica implements a server's state machine, which handles the router's requests.
//
// It enforces three rules:
//
//   - A record is written only if it is newer than the stored one. Version 2 replaces version 1,
//     and a late version 1 changes nothing.
//   - A response is sent only once the state that it reports is durable, unless the request is
//     flagged NoSync.
//   - A replaced router is refused (fencing): its epoch is lower than the highest that the server
//     has seen.
//
// The package does no I/O. The disk is behind the Store interface, and internal/server handles the
// connection to the router, so the simulator runs the same code.
package replica
