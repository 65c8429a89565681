// Package rediscompat owns the proof that programs written for Redis run on a store as they are.
package rediscompat
