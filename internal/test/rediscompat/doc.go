// Package rediscompat tests that Redis' own test suite and common client libraries run unmodified against
// the store.
package rediscompat
