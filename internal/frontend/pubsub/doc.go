// Package pubsub implements the routing of push messages: pub/sub channels, keyspace notifications,
// invalidations for client-side caching (CLIENT TRACKING), and MONITOR.
//
// A Broker holds the subscriptions of all clients of a listener, and the keys that they may have cached. It
// has no socket, goroutine, lock or clock: internal/frontend/respserver carries its messages to the
// connections, and internal/frontend/resp encodes them.
package pubsub
