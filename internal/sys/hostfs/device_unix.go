//go:build unix

package hostfs

import (
	"io/fs"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// ShareDevice reports whether two directories are, or would be created, on the same file system. It returns
// false if that is unknown.
func ShareDevice(a, b string) bool {
	first, err := statNearest(a)
	if err != nil {
		return false
	}
	second, err := statNearest(b)
	return err == nil && first.Dev == second.Dev
}

// statNearest returns the status of path, or of its nearest ancestor that exists.
func statNearest(path string) (status unix.Stat_t, err error) {
	for {
		err = unix.Stat(path, &status)
		parent := filepath.Dir(path)
		if err != unix.ENOENT || parent == path {
			return status, err
		}
		path = parent
	}
}

// AllocatedBytes returns the disk space that a file occupies, or 0 if that is unknown.
func AllocatedBytes(info fs.FileInfo) int64 {
	status, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return 0
	}
	return status.Blocks * 512
}

// IsWritable reports whether this user may create files in a directory.
func IsWritable(dir string) bool { return unix.Access(dir, unix.W_OK|unix.X_OK) == nil }
