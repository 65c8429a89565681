package respserver

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
)

// WriterHold implements resp.Host.
func (h *host) WriterHold() *resp.Hold {
	if h.cfg.Indexer == nil {
		return nil
	}
	return h.cfg.Indexer.WriterHold()
}

// WakeAfterHold implements resp.Host.
func (h *host) WakeAfterHold(id step.ConnID, hold *resp.Hold) {
	if c := h.server().findConn(id); c != nil {
		h.cfg.Indexer.AfterHold(hold, c.socket.Wake)
	}
}
