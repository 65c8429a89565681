//go:build !unix

package hostfs

import "io/fs"

// ShareDevice returns false on a system that does not tell a file's device.
func ShareDevice(_, _ string) bool { return false }

// AllocatedBytes returns 0 on a system that does not tell a file's blocks.
func AllocatedBytes(fs.FileInfo) int64 { return 0 }

// IsWritable returns false, because it is unknown on this system.
func IsWritable(string) bool { return false }
