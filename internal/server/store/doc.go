// Package store defines the errors shared by all implementations of replica.Store. Its subpackages
// implement the storage engine.
package store
