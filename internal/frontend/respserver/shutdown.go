package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// StartShutdown implements resp.Host. The connection stays open until the port stops, because scripts copy
// the last dump as soon as redis-cli has returned.
func (h *host) StartShutdown(id step.ConnID, options resp.Shutdown) bool {
	s := h.server()
	c := s.findConn(id)
	if s.cfg.Shutdown == nil || c == nil {
		return false
	}
	c.awaitsStop.Store(true)
	s.cfg.Shutdown(options, c.addr)
	go func() {
		<-s.dumped
		c.mu.Lock()
		c.finishLocked() // the replies to earlier commands
		c.mu.Unlock()
		<-c.out.Done()
		c.close(reasonStopped)
	}()
	return true
}
