//go:build !unix

package hostfs

// InheritOwner does nothing on a system without Unix owners.
func InheritOwner(_, _ string) {}
