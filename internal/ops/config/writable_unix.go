//go:build unix

package config

import "golang.org/x/sys/unix"

// takes reports whether a line can be written to a file without waiting.
func takes(fd uintptr) bool {
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, 0)
	return n > 0 || err != nil
}
