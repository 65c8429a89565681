package respserver

import "github.com/distributedstorage/ds/internal/coord/step"

// HangUp is a client that has closed its side while it awaits replies: see step.InClientHungUp.
type HangUp struct {
	Conn step.ConnID
	// WaitedMillis is the time between the client's last input and its close. In doubt it is too short, because a
	// long wait lets the core drop commands.
	WaitedMillis int64
}

// TakeHungUp returns the clients that have hung up since the last call.
func (s *Server) TakeHungUp() []HangUp { return s.hungUp.take() }

// reportHangUpLocked queues the connection for TakeHungUp, unless its client expects commands to run without a reply.
func (c *Conn) reportHangUpLocked() {
	if c.mu.session.SuppressesReplies() {
		return
	}
	waited := c.mu.silence.measureMillis()
	if c.socket.HasUnreadData() { // backpressure has kept the last input in the kernel
		waited = min(waited, c.socket.InspectPeer().InputAge.Milliseconds())
	}
	c.server.hungUp.add(HangUp{Conn: c.id, WaitedMillis: waited})
}

// inputSilence measures for how long the event loop has seen neither input nor a close from a client.
type inputSilence struct {
	since     int64 // in milliseconds since monoOrigin
	isWatched bool  // the loop would notice a close at once
}

func (s *inputSilence) restart() { s.since = monoMillis() }

func (s *inputSilence) setWatched(isWatched bool) {
	if isWatched && !s.isWatched {
		s.restart()
	}
	s.isWatched = isWatched
}

func (s *inputSilence) measureMillis() int64 {
	if !s.isWatched {
		return 0
	}
	return monoMillis() - s.since
}
