// Package failover owns a router that is one of three.
//
// While it leads, a router.Router runs on the rows of its volume. While it follows, it passes the bytes
// of clients on to who leads. A lead is lost as by kill -9: nothing of it is used again.
package failover
