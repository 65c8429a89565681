package respserver

import "sync/atomic"

// throughput holds the instantaneous rates that INFO reports.
type throughput struct{ ops, in, out rate }

// rate is a counter's increase per second between the last two samples.
type rate struct {
	last      int64 // only the reaper accesses it
	perSecond atomic.Int64
}

func (r *rate) sample(now, seconds int64) {
	r.perSecond.Store(max(0, now-r.last) / max(1, seconds)) // the counter may have been reset
	r.last = now
}

func (s *Server) sampleThroughput(seconds int64) {
	s.throughput.ops.sample(s.commandCount(), seconds)
	s.throughput.in.sample(s.stats.in.Load(), seconds)
	s.throughput.out.sample(s.stats.out.Load(), seconds)
}
