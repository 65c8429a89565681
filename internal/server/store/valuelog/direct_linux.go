package valuelog

import (
	"errors"
	"io"
	"unsafe"

	"golang.org/x/sys/unix"
)

// readDirect reads at least length bytes from the device with O_DIRECT, bypassing the page cache. offset
// must be a multiple of blockBytes. It returns whole blocks, unless the file ends first, and
// errors.ErrUnsupported if the file does not support direct I/O.
func readDirect(name string, offset int64, length int) ([]byte, error) {
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_DIRECT|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, errors.ErrUnsupported
	}
	defer unix.Close(fd)
	size := (length + blockBytes - 1) / blockBytes * blockBytes
	buf := make([]byte, size+blockBytes)
	buf = buf[-uintptr(unsafe.Pointer(&buf[0]))%blockBytes:][:size]
	done := 0
	for done < length {
		n, err := unix.Pread(fd, buf[done:], offset+int64(done))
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
	return buf[:done], nil
}
