package valuelog

import (
	"errors"
	"io"
	"unsafe"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// directAlign is the alignment that O_DIRECT needs of memory, offset and length, in bytes.
const directAlign = 4096

// readDirect reads from the device with O_DIRECT, so it neither trusts nor fills the page cache. It returns
// errors.ErrUnsupported if the file can't be read in this way.
func readDirect(file vfs.File, name string, offset int64, length int) ([]byte, error) {
	if file.Fd() == vfs.InvalidFd { // a file in memory
		return nil, errors.ErrUnsupported
	}
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errors.ErrUnsupported
	}
	defer unix.Close(fd)
	skip := int(offset % directAlign)
	size := (skip + length + directAlign - 1) / directAlign * directAlign
	buf := make([]byte, size+directAlign)
	buf = buf[-uintptr(unsafe.Pointer(&buf[0]))%directAlign:][:size]
	for done := 0; done < skip+length; {
		n, err := unix.Pread(fd, buf[done:], offset-int64(skip-done))
		switch {
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EINVAL):
			return nil, errors.ErrUnsupported
		case err != nil:
			return nil, err
		case n == 0:
			return nil, io.EOF
		default:
			done += n
		}
	}
	return buf[skip : skip+length], nil
}
