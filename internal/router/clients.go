package router

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
)

var _ respserver.Engine = (*Router)(nil)

// client is a client's connection.
type client struct {
	id       step.ConnID
	replies  respserver.Replies
	turn     uint64 // the last that replied to it; under the lock
	faulted  uint64 // 1 + the command that was last counted as answered with a fault; likewise
	pipeline pipeline
}

// Attach implements respserver.Engine.
func (r *Router) Attach(to respserver.Replies) step.ConnID {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lastConn++
	r.mu.clients[r.mu.lastConn] = &client{id: r.mu.lastConn, replies: to}
	return r.mu.lastConn
}

// Detach implements respserver.Engine.
func (r *Router) Detach(conn step.ConnID) {
	r.mu.Lock()
	delete(r.mu.clients, conn)
	r.mu.Unlock()
	r.step([]step.Input{{Kind: step.InGone, Conn: conn}})
}
