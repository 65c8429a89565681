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

// open takes over fd, with one reference.
func (d *descriptor) open(fd int) {
	d.fd = fd
	d.refs.Store(1)
}

// detachDescriptor duplicates conn's file descriptor. It always closes conn.
func detachDescriptor(conn net.Conn) (fd int, err error) {
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err == nil {
		var dup error
		err = raw.Control(func(own uintptr) { fd, dup = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
		err = errors.Join(err, os.NewSyscallError("dup", dup))
	}
	_ = conn.Close() // the duplicate stays open
	return fd, err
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

// transfer makes a non-blocking read or write system call.
func transfer(d Direction, fd int, b []byte) (int, error) {
	call := uintptr(unix.SYS_READ)
	if d == Send {
		call = unix.SYS_WRITE
	}
	for {
		n, _, errno := syscall.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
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
func writeVector(fd int, buffers [][]byte) (int, error) {
	var vector [MaxVector]unix.Iovec
	for i, b := range buffers {
		vector[i].Base = unsafe.SliceData(b)
		vector[i].SetLen(len(b))
	}
	n, _, errno := syscall.RawSyscall(unix.SYS_WRITEV, uintptr(fd), uintptr(unsafe.Pointer(&vector)), uintptr(len(buffers)))
	switch errno {
	case 0:
		return int(n), nil
	case syscall.EINTR, syscall.EAGAIN:
		return 0, nil
	}
	return 0, errno
}
