package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// Replicated implements resp.Host.
func (h *host) Replicated() bool { return h.cfg.Commit != nil }

// AwaitCommit implements resp.Host.
func (h *host) AwaitCommit(id step.ConnID) {
	c := h.server().find(id)
	if c == nil {
		return
	}
	wait := h.cfg.Commit()
	go func() {
		if wait() != nil {
			c.close(reasonUncommitted)
			return
		}
		c.mu.Lock()
		c.mu.session.Committed()
		c.mu.Unlock()
		var burst netpoll.WriteBatch
		c.Flush(&burst)
		burst.Write()
	}()
}
