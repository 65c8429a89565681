// Package rediscompat tests that Redis' own test suite, common client libraries and job queues run
// unmodified against the store.
package rediscompat
