package router

import (
	"errors"
	"net"
	"slices"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/transport/link"
)

// startHandshake starts authenticating a new connection to the server port. At the limit it closes the
// oldest unauthenticated connection; otherwise idle connections could lock servers out.
func (r *Router) startHandshake(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.stopped {
		conn.Close()
		return
	}
	if len(r.mu.handshaking) == maxLinks {
		r.mu.handshaking[0].Close()
		r.mu.handshaking = slices.Delete(r.mu.handshaking, 0, 1)
	}
	r.mu.handshaking = append(r.mu.handshaking, conn)
	r.running.Add(1)
	go r.runHandshake(conn)
}

// runHandshake authenticates conn and registers it as a link. The core never sees unauthenticated
// connections.
func (r *Router) runHandshake(conn net.Conn) {
	defer r.running.Done()
	open, err := authenticateServer(conn, r.secret)
	r.mu.Lock()
	if i := slices.Index(r.mu.handshaking, conn); i >= 0 {
		r.mu.handshaking = slices.Delete(r.mu.handshaking, i, i+1)
	}
	r.mu.Unlock()
	if err != nil {
		r.rejectUnauthenticated(conn, err)
	} else if !r.addLink(open) {
		open.Close()
	}
}

// authenticateServer verifies that the peer is a server that knows the secret.
func authenticateServer(conn net.Conn, secret []byte) (net.Conn, error) {
	return link.Accept(conn, link.Router, secret, authTimeout)
}

func (r *Router) rejectUnauthenticated(conn net.Conn, err error) {
	defer conn.Close()
	r.metrics.failedHandshakes.Inc()
	message := "handshake failed on the server port"
	if errors.Is(err, link.ErrSecret) {
		message = "rejected a server that does not know the secret: if it is yours, give it this router's --secret-file"
	}
	r.log.Warn(message, zap.Stringer("from", conn.RemoteAddr()), zap.NamedError("cause", err))
}

// abortHandshakes closes all unauthenticated connections. Call it after stopCore, when no new handshake can
// start.
func (r *Router) abortHandshakes() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, conn := range r.mu.handshaking {
		conn.Close()
	}
}
