//go:build linux && !portable

package netpoll

import "golang.org/x/sys/unix"

// UnackedBytes returns how many written bytes the peer has not yet acknowledged. The kernel buffers
// megabytes and signals writability only occasionally, so this shows a peer's progress sooner than Write
// does.
func (s *Socket) UnackedBytes() int { return s.queuedBytes(unix.SIOCOUTQ) }

// UnsentBytes returns the part of UnackedBytes that the kernel has not sent yet.
func (s *Socket) UnsentBytes() int { return s.queuedBytes(unix.SIOCOUTQNSD) }

// UnreadBytes returns how many received bytes wait in the kernel.
func (s *Socket) UnreadBytes() int { return s.queuedBytes(unix.SIOCINQ) }

func (s *Socket) queuedBytes(request uint) int {
	if !s.ref() {
		return 0
	}
	defer s.unref()
	return s.loop.kernel.QueuedBytes(s.fd, request)
}
