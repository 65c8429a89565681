package valuelog

import (
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// maxRawRead is the longest read that bypasses the Go scheduler, in bytes. It takes tens of microseconds.
// Telling the scheduler would wake its monitor thread, which costs more than the read.
const maxRawRead = 256 << 10

// readNoWait reads from the page cache without blocking (RWF_NOWAIT), and reports whether it filled dst. On
// some file systems it always fails.
func readNoWait(file vfs.File, dst []byte, at int64) bool {
	fd := file.Fd()
	if fd == vfs.InvalidFd { // an in-memory file
		_, err := file.ReadAt(dst, at)
		return err == nil
	}
	if len(dst) > maxRawRead {
		n, err := unix.Preadv2(int(fd), [][]byte{dst}, at, unix.RWF_NOWAIT)
		return err == nil && n == len(dst)
	}
	vector := unix.Iovec{Base: unsafe.SliceData(dst)}
	vector.SetLen(len(dst))
	// An offset in a segment fits into the lower of the call's two words for it.
	n, _, errno := unix.RawSyscall6(unix.SYS_PREADV2, fd, uintptr(unsafe.Pointer(&vector)), 1, uintptr(at), 0, unix.RWF_NOWAIT)
	return errno == 0 && int(n) == len(dst)
}
