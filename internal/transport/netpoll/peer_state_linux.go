package netpoll

import "golang.org/x/sys/unix"

func inspectPeer(fd int) PeerState {
	unacked, _ := unix.IoctlGetInt(fd, unix.SIOCOUTQ)
	unsent, _ := unix.IoctlGetInt(fd, unix.SIOCOUTQNSD)
	return PeerState{UnackedBytes: unacked, UnsentBytes: unsent, Reset: wasReset(fd)}
}

// wasReset reports whether a connection has lost its peer. For TCP, unlike SO_ERROR, the result survives a read or
// write. A Unix socket keeps its peer's name, so only its pending error shows that output was left unread.
func wasReset(fd int) bool {
	_, err := unix.Getpeername(fd)
	if err == unix.ENOTCONN {
		return true
	}
	polled := []unix.PollFd{{Fd: int32(fd)}}
	_, _ = unix.Poll(polled, 0)
	return polled[0].Revents&unix.POLLERR != 0
}
