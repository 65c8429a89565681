//go:build linux && !portable

package netpoll

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// descriptor is the file descriptor of a socket that the Go runtime knows nothing of. Whoever is the
// last to leave it closes it.
type descriptor struct {
	fd    int
	users atomic.Int32 // and 1 while the socket is open
}

// take takes the socket of a connection, which is closed in any case.
func (d *descriptor) take(conn net.Conn) error {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err == nil {
		var dup error
		err = raw.Control(func(fd uintptr) { d.fd, dup = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
		err = errors.Join(err, os.NewSyscallError("dup", dup))
	}
	_ = conn.Close() // the copy stays open
	d.users.Store(1)
	return err
}

// use keeps the file descriptor from being closed, and perhaps given to another connection, until
// leave. It reports whether there is one.
func (d *descriptor) use() bool {
	for {
		n := d.users.Load()
		if n == 0 {
			return false
		}
		if d.users.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// leave reports whether nobody uses the file descriptor any more.
func (d *descriptor) leave() bool { return d.users.Add(-1) == 0 }

// call makes a system call that does not block.
func (d *descriptor) call(call uintptr, b []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(call, uintptr(d.fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch errno {
		case 0:
			return int(n), nil
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			return 0, ErrAgain // without allocating
		}
		return 0, errno
	}
}
