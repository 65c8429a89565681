//go:build linux && !portable

package netpoll

import "golang.org/x/sys/unix"

// Unconfirmed is how many of the written bytes the peer's system has not confirmed yet. The kernel
// takes megabytes ahead, and says only now and then that it takes more. So this tells sooner than
// Write whether a peer gets on.
func (s *Socket) Unconfirmed() int {
	if !s.use() {
		return 0
	}
	defer s.unuse()
	n, err := unix.IoctlGetInt(s.fd, unix.SIOCOUTQ)
	if err != nil {
		return 0
	}
	return n
}
