//go:build !unix

package hostfs

// Private does nothing where files have no such rights.
func Private() {}
