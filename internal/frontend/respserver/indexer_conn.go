package respserver

import (
	"maps"
	"math"
	"net"
	"slices"

	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// ServeIndexer takes a connection of an indexer. Like a probe, it has all permissions and is no client: no
// listing or statistic shows it, and maxclients, the idle timeout, pauses and CLIENT KILL do not apply to it. At a stop
// it outlasts the clients, whose searches need it.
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
		s.trackIndexer(c)
	}()
}

// trackIndexer lists an indexer's connection until it ends, and closes it at a stop.
func (s *Server) trackIndexer(c *Conn) {
	s.mu.Lock()
	s.mu.indexers[c] = struct{}{}
	s.mu.Unlock()
	select {
	case <-c.out.Done():
	case <-s.searches.ctx.Done():
	}
	c.close(reasonStopped)
	s.mu.Lock()
	delete(s.mu.indexers, c)
	s.mu.Unlock()
}

// listMemoryHolders returns the connections that are closed if they stall. Those of indexers are among them, because
// the unread documents of a frozen one would hold memory for which the writes of clients wait.
func (s *Server) listMemoryHolders() []*Conn {
	clients := s.connections()
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.AppendSeq(clients, maps.Keys(s.mu.indexers))
}

// indexerHost is a probeHost for a connection that also writes, and that waits for as long as the core takes.
type indexerHost struct{ probeHost }

func (h indexerHost) BeginBatch() (int64, resp.Checks) { return h.Micros(), roleChecks[h.Role()] }
func (indexerHost) LatencyThreshold() int64            { return math.MaxInt64 }
