// Package endpoint connects a client to one of a store's routers.
//
// Connect tries a list of addresses, and every IP address of each name in it, and returns the first
// connection whose handshake succeeds. net.Dialer cannot do this: it stops at the first address that
// accepts a TCP connection, which a frozen router, or one without a leader, still does.
package endpoint
