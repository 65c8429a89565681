// Package sentinel serves the port on which a router tells clients the leader's address, in the protocol of
// Redis Sentinel.
//
// It takes no part in elections. Every router serves clients, so an outdated reply costs a network hop and
// never a write. The port needs no password, so everything that a client can make it hold is bounded.
//
// A router that knows no leader disconnects, also at HELLO, because some libraries take an error or a null as final.
// The port has no password, because libraries disagree on whether to send one. Rejected: SENTINEL on the client
// port, since clients check a port's mode and a follower does not parse what it forwards; routers that name
// themselves, between which some clients would keep switching.
//
// A standby and a demoted store name no master either, so a client that has the sentinels of both sites finds the
// primary. A demotion disconnects the subscribers, and a promotion sends +switch-master. With the other site's address,
// they name that site instead while it is the primary, and keep their subscribers. Lettuce needs this, because it asks
// only the first sentinel that completes HELLO. Rejected: failing HELLO there, since a standby lists its replica.
//
// A new subscriber gets +reset-master, so that it looks up a leader whose election it has missed. A router
// that knows no leader disconnects subscribers after 3 s.
//
// A command has at most 64 arguments and 2 KiB, and a connection at most 64 subscriptions of 64 bytes. The
// port keeps up to twice --max-clients connections, within the file descriptors that clients leave, and at
// least 512. Beyond that, each new connection replaces the one that has been idle longest.
package sentinel
