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

// closeNotifyBytes is the longest close_notify record of an AEAD cipher: a header, a nonce, the alert and a tag.
const closeNotifyBytes = 5 + 8 + 2 + 16

// HasUnreadData reports whether the kernel holds more input than the alert with which a peer ends TLS.
func (s *Socket) HasUnreadData() bool {
	if s.tls != nil {
		return s.UnreadBytes() > closeNotifyBytes
	}
	return s.UnreadBytes() > 0
}

func (s *Socket) queuedBytes(request uint) int {
	if !s.ref() {
		return 0
	}
	defer s.unref()
	return s.loop.kernel.QueuedBytes(s.fd, request)
}
