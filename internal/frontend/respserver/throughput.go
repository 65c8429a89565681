package respserver

import "sync/atomic"

// pace is how much is going on lately.
type pace struct{ ops, in, out rate }

// rate is how fast a counter has risen between the last two looks.
type rate struct {
	last      int64 // of whoever looks
	perSecond atomic.Int64
}

func (r *rate) look(now, seconds int64) {
	r.perSecond.Store(max(0, now-r.last) / max(1, seconds)) // it may have been reset
	r.last = now
}

func (s *Server) lookAtPace(seconds int64) {
	s.pace.ops.look(s.calls(), seconds)
	s.pace.in.look(s.stats.in.Load(), seconds)
	s.pace.out.look(s.stats.out.Load(), seconds)
}
