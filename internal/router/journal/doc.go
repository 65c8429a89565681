// Package journal owns the router's volume: durable rows in order, synced in groups.
//
// The rows belong to internal/coord, which encodes them. This package does not look into them. It
// has one row of its own, which says whose volume it is (Identity).
package journal
