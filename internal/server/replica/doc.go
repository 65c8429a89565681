// Package replica owns the rules that a server keeps.
//
// They are few:
//
//   - A record is written only if it is newer than the one that is there. Version 2 replaces
//     version 1. If version 1 comes late, it changes nothing.
//   - An answer is sent only when what it says is on disk.
//   - A router that was replaced is refused (fencing): its epoch is lower than the highest that the
//     server knows.
//
// The package does no I/O. The disk is behind the interface Store (store.go), and internal/server
// owns the connection to the router. So the simulator runs the same code.
package replica
