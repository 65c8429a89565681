//go:build linux && !portable

package netpoll

import (
	"errors"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// Pair returns the two ends of an in-process connection. Either can be registered with a Loop.
func Pair() (a, b net.Conn, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, nil, os.NewSyscallError("socketpair", err)
	}
	a, errA := wrapDescriptor(fds[0])
	b, errB := wrapDescriptor(fds[1])
	if err := errors.Join(errA, errB); err != nil {
		for _, conn := range []net.Conn{a, b} {
			if conn != nil {
				conn.Close()
			}
		}
		return nil, nil, err
	}
	return a, b, nil
}

func wrapDescriptor(fd int) (net.Conn, error) {
	file := os.NewFile(uintptr(fd), "socket pair")
	defer file.Close()
	return net.FileConn(file)
}
