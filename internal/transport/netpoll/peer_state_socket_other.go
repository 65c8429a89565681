//go:build !linux || portable

package netpoll

// InspectPeer is like the function InspectPeer.
func (s *Socket) InspectPeer() PeerState { return InspectPeer(s.Conn) }

// ProbePeer is like the function ProbePeer.
func (s *Socket) ProbePeer(on bool) { ProbePeer(s.Conn, on) }
