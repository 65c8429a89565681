// Package pubsub owns who is told what: messages of channels, changes of keys, commands of others.
//
// A Board has the subscriptions of all clients of a port, and the keys that their caches hold. It
// has no socket, goroutine, lock or clock: internal/frontend/respserver hands its messages on, and
// internal/frontend/resp writes them for the client.
package pubsub
