// Package fakerouter implements a scriptable fake of a router's client port.
//
// Tests of client programs use it to delay or lose replies, or to send replies that a real store rarely
// produces. For a working store, use embedtest.
package fakerouter
