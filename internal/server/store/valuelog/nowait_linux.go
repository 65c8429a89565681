package valuelog

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// readNow reads what the system has in its cache, or else nothing. It tells whether that was all. Some
// file systems never tell.
func readNow(file vfs.File, dst []byte, at int64) bool {
	fd := file.Fd()
	if fd == vfs.InvalidFd { // a file in memory
		_, err := file.ReadAt(dst, at)
		return err == nil
	}
	n, err := unix.Preadv2(int(fd), [][]byte{dst}, at, unix.RWF_NOWAIT)
	return err == nil && n == len(dst)
}
