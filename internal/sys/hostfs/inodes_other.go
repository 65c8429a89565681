//go:build !linux

package hostfs

// CountInodes knows no limit on this system.
func CountInodes(string) Inodes { return Inodes{} }
