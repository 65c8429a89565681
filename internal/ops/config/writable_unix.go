//go:build unix

package config

import "golang.org/x/sys/unix"

// canWrite reports whether a line can be written to fd without blocking.
func canWrite(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return n > 0 || err != nil
}
