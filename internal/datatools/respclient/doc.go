// Package respclient implements the data tools' connection to a store or a Redis.
//
// Dial logs in. Conn.Do runs a Pipeline and returns each Reply as a tree. Conn.Stream passes the replies to a
// function as they arrive, so that a large value or a slice of a Snapshot is never held in memory. A
// connection that has failed stays closed: IsTransient and Outage decide whether the caller dials again.
package respclient
