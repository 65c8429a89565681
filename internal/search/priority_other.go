//go:build !linux

package search

// lowerPriority does nothing: other systems serve only for development.
func lowerPriority() {}
