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

// descriptor is a reference-counted socket file descriptor outside the Go runtime's poller. The holder of
// the last reference closes it.
type descriptor struct {
	fd   int
	refs atomic.Int32 // includes one reference while the socket is open
}

// dupFrom duplicates conn's file descriptor. It always closes conn.
func (d *descriptor) dupFrom(conn net.Conn) error {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err == nil {
		var dup error
		err = raw.Control(func(fd uintptr) { d.fd, dup = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
		err = errors.Join(err, os.NewSyscallError("dup", dup))
	}
	_ = conn.Close() // the duplicate stays open
	d.refs.Store(1)
	return err
}

// ref takes a reference, which keeps the descriptor from being closed and reused for another connection
// until decRef. It returns false if the descriptor is already closed.
func (d *descriptor) ref() bool {
	for {
		n := d.refs.Load()
		if n == 0 {
			return false
		}
		if d.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// decRef drops a reference, and reports whether it was the last.
func (d *descriptor) decRef() bool { return d.refs.Add(-1) == 0 }

// call makes a non-blocking read or write system call.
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

// writeVector makes a non-blocking writev system call.
func (d *descriptor) writeVector(buffers [][]byte) (int, error) {
	var vector [MaxVector]unix.Iovec
	for i, b := range buffers {
		vector[i].Base = unsafe.SliceData(b)
		vector[i].SetLen(len(b))
	}
	n, _, errno := syscall.RawSyscall(unix.SYS_WRITEV, uintptr(d.fd), uintptr(unsafe.Pointer(&vector)), uintptr(len(buffers)))
	switch errno {
	case 0:
		return int(n), nil
	case syscall.EINTR, syscall.EAGAIN:
		return 0, nil
	}
	return 0, errno
}
