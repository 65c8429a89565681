package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// When a store stops being the primary, the core fails the blocking commands, and each of their sessions ends. The
// port also closes the connections of subscribers and workers. That sends them to the new primary, and returns the
// jobs that they have not confirmed.

// Role implements resp.Host.
func (h *host) Role() status.Role { return h.cfg.Role().Role }

// Role returns the store's role as of the core's latest step.
func (s *Server) Role() status.Role { return s.cfg.Role().Role }

// roleChecks are the conditions of each role.
var roleChecks = [...]resp.Checks{
	status.Demoted: resp.CheckReplica | resp.CheckDemoted, status.AtPoint: resp.CheckReplica, status.Applying: resp.CheckReplica,
}

// recordRole follows each step, under the engine's lock.
func (s *Server) recordRole(role status.Role) {
	wasPrimary, isPrimary := s.lastRole == status.Primary, role == status.Primary
	s.lastRole = role
	if wasPrimary == isPrimary {
		return
	}
	if isPrimary {
		s.endSwitchoverWait()
		return
	}
	if role == status.Demoted {
		s.startSwitchoverWait()
	}
	// A change of the libraries that has seen the former role must end before the last cut.
	s.scripts.Lock()
	defer s.scripts.Unlock()
	go s.dismissClients() // it takes the locks of connections, and ends by itself
}

// dismissClients ends the connections that would otherwise wait for ever, or keep a job.
func (s *Server) dismissClients() {
	for _, c := range s.connections() {
		c.mu.Lock()
		dependsOnWrites := c.mu.session.HasPopped() || c.mu.session.IsSubscribed()
		c.mu.Unlock()
		if dependsOnWrites {
			c.stopFor(reasonDemoted)
		}
	}
	s.redirectClients()
}

// SubmitAfterReceipts implements resp.Host. Workers can still write while they confirm their jobs, because some drop
// a job if their next command fails.
func (h *host) SubmitAfterReceipts(in step.Input) {
	s := h.server()
	if !s.addHelper() {
		return // the stop closes the connection
	}
	go func() {
		defer s.helpers.Done()
		s.receipts.demotions.Add(1)
		s.awaitReceipts(s.connections, s.done)
		s.submitDemotion(in)
		s.receipts.demotions.Add(-1)
		s.endHeldPops(s.connections())
	}()
}
