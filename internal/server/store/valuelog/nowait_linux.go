package valuelog

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// readNoWait reads from the page cache without blocking (RWF_NOWAIT), and reports whether it filled dst. On
// some file systems it always fails.
func readNoWait(file vfs.File, dst []byte, at int64) bool {
	fd := file.Fd()
	if fd == vfs.InvalidFd { // an in-memory file
		_, err := file.ReadAt(dst, at)
		return err == nil
	}
	n, err := unix.Preadv2(int(fd), [][]byte{dst}, at, unix.RWF_NOWAIT)
	return err == nil && n == len(dst)
}
