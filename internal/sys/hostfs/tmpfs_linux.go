package hostfs

import (
	"errors"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// tmpfsSize returns the bytes of the tmpfs that has dir or its nearest ancestor, or 0 for another file
// system.
func tmpfsSize(dir string) int64 {
	var fs unix.Statfs_t
	err := retryEINTR(func() error { return unix.Statfs(dir, &fs) })
	parent := filepath.Dir(dir)
	if errors.Is(err, unix.ENOENT) && parent != dir {
		return tmpfsSize(parent)
	}
	if err != nil || fs.Type != unix.TMPFS_MAGIC {
		return 0
	}
	return int64(fs.Blocks * uint64(fs.Bsize))
}
