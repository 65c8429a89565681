//go:build !linux || portable

package netpoll

// UnackedBytes returns how many written bytes the peer has not yet acknowledged: see InspectPeer.
func (s *Socket) UnackedBytes() int { return InspectPeer(s.Conn).UnackedBytes }

// UnsentBytes returns the part of UnackedBytes that the kernel has not sent yet: see InspectPeer.
func (s *Socket) UnsentBytes() int { return InspectPeer(s.Conn).UnsentBytes }

// UnreadBytes returns 0: the value is unavailable on this platform.
func (s *Socket) UnreadBytes() int { return 0 }

// HasUnreadData returns false: see UnreadBytes.
func (s *Socket) HasUnreadData() bool { return false }
