// Package sentinel serves the port on which a router tells clients the leader's address, in the protocol of
// Redis Sentinel.
//
// It takes no part in elections. Every router serves clients, so an outdated reply costs a network hop and
// never a write. The port needs no password, so everything that a client can make it hold is bounded.
//
// A router that knows no leader disconnects, because some libraries take an error or a null as final. The
// port has no password, because libraries disagree on whether to send one. Rejected: SENTINEL on the client
// port, since clients check a port's mode and a follower does not parse what it forwards; routers that name
// themselves, between which some clients would keep switching.
package sentinel
