package search

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

func punchHole(f *os.File, offset, length int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, offset, length)
}

// startWriteback does not wait for the result, so it leaves an error for pollWriteError to find.
func startWriteback(f *os.File) {
	_ = unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE) // a hint
}

// pollWriteError reports whether the writeback of any page of the shelf has failed. It names a range beyond the file,
// so it neither writes nor waits.
func pollWriteError(f *os.File) error {
	err := unix.SyncFileRange(int(f.Fd()), shelfAddresses, 1, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	for _, loss := range [...]error{unix.EIO, unix.ENOSPC, unix.EDQUOT, unix.EROFS} {
		if errors.Is(err, loss) {
			return err
		}
	}
	return nil // a sandbox may lack the call
}
