package respserver

import (
	"math"
	"net"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// ServeIndexer takes a connection of an indexer. Like a probe, it has all permissions and is no client: no
// listing or statistic shows it, and no limit, timeout, pause or CLIENT KILL applies to it. At a stop it outlasts the
// clients, whose searches need it.
func (s *Server) ServeIndexer(nc net.Conn) {
	if !s.addHelper() {
		_ = nc.Close()
		return
	}
	socket, err := s.cfg.Loops[int(s.probes.Add(1))%len(s.cfg.Loops)].Register(nc)
	if err != nil {
		s.helpers.Done()
		s.reportAcceptError(err)
		return
	}
	c := newConn(s, socket, &s.probeLimits, indexerHost{probeHost{(*host)(s)}})
	c.probe = true
	c.mu.session.BecomeIndexer()
	socket.Serve(c, false)
	go func() {
		defer s.helpers.Done()
		select {
		case <-c.out.Done():
		case <-s.searches.ctx.Done():
		}
		c.close(reasonStopped)
	}()
}

// indexerHost is a probeHost for a connection that also writes, and that waits for as long as the core takes.
type indexerHost struct{ probeHost }

func (h indexerHost) BeginBatch() (int64, resp.Checks) { return h.Micros(), roleChecks[h.Role()] }
func (indexerHost) LatencyThreshold() int64            { return math.MaxInt64 }
