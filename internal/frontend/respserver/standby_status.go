package respserver

import (
	"time"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// redirectDelay lets the other routers learn of a demotion, so that their Sentinel ports send no client back.
const redirectDelay = time.Second

// isLoading returns INFO's field loading.
func (s *Server) isLoading() bool { return s.loading.Load() || s.Standby().IsLoading() }

// Standby returns the status of a store that refuses writes, or nil for a primary.
func (s *Server) Standby() *health.Standby { return (*host)(s).Standby() }

// Standby implements resp.Host. Scripts call it under the core's lock, so it stores nothing.
func (h *host) Standby() *health.Standby {
	role := h.cfg.Role()
	if role.Role == status.Primary {
		return nil
	}
	h.archive.Lock()
	defer h.archive.Unlock()
	now := h.Now()
	return health.EvaluateStandby(role, h.archive.Status(now), now)
}

// redirectClients closes all clients' connections after a demotion, if the router has a Sentinel port. Redis Sentinel
// does the same, and many libraries ask for the master only when they connect.
func (s *Server) redirectClients() {
	if s.cfg.Settings.Sentinel == "" {
		return
	}
	select {
	case <-time.After(redirectDelay):
	case <-s.done:
		return
	}
	now := s.unixSeconds()
	for _, c := range s.connections() {
		if s.Role() != status.Primary && c.describe(now).Name != resp.ToolName {
			c.stopFor(reasonDemoted)
		}
	}
}
