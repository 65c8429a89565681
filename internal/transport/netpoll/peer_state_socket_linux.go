//go:build linux && !portable

package netpoll

// InspectPeer is like the function InspectPeer.
func (s *Socket) InspectPeer() PeerState {
	if !s.ref() {
		return PeerState{}
	}
	defer s.unref()
	return inspectPeer(s.fd)
}

// ProbePeer is like the function ProbePeer.
func (s *Socket) ProbePeer(on bool) {
	if s.ref() {
		defer s.unref()
		probePeer(s.fd, on)
	}
}
