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
func (p *serverPort) startHandshake(conn net.Conn) {
	p.coreLock.Lock()
	defer p.coreLock.Unlock()
	if p.stopped {
		conn.Close()
		return
	}
	if len(p.handshaking) == maxLinks {
		p.handshaking[0].Close()
		p.handshaking = slices.Delete(p.handshaking, 0, 1)
	}
	p.handshaking = append(p.handshaking, conn)
	p.running.Go(func() { p.runHandshake(conn) })
}

// runHandshake authenticates conn and registers it as a link. The core never sees unauthenticated
// connections.
func (p *serverPort) runHandshake(conn net.Conn) {
	open, err := authenticateServer(conn, p.secret)
	p.coreLock.Lock()
	if i := slices.Index(p.handshaking, conn); i >= 0 {
		p.handshaking = slices.Delete(p.handshaking, i, i+1)
	}
	p.coreLock.Unlock()
	if err != nil {
		p.rejectUnauthenticated(conn, err)
	} else if !p.addLink(open) {
		open.Close()
	}
}

// authenticateServer verifies that the peer is a server that knows the secret.
func authenticateServer(conn net.Conn, secret []byte) (net.Conn, error) {
	return link.Accept(conn, link.Router, secret, authTimeout)
}

func (p *serverPort) rejectUnauthenticated(conn net.Conn, err error) {
	defer conn.Close()
	p.metrics.failedHandshakes.Inc()
	message := "handshake failed on the server port"
	if errors.Is(err, link.ErrSecret) {
		message = "rejected a server that does not know the secret: if it is yours, give it this router's --secret-file"
	}
	p.log.Warn(message, zap.Stringer("from", conn.RemoteAddr()), zap.NamedError("cause", err))
}

// abortHandshakes closes all unauthenticated connections. Call it after stopCore, when no new handshake can
// start.
func (p *serverPort) abortHandshakes() {
	p.coreLock.Lock()
	defer p.coreLock.Unlock()
	for _, conn := range p.handshaking {
		conn.Close()
	}
}
