package respserver

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// tlsPort accepts TLS connections. After the handshake they are served like any other client.
type tlsPort struct {
	listener net.Listener
	clients  sync.WaitGroup
	sync.Mutex
	conns map[net.Conn]struct{} // handshakes in progress
}

// handshakeTimeout limits a client's TLS handshake.
const handshakeTimeout = 10 * time.Second

// TLSAddr returns the TLS listen address, or nil if there is none.
func (s *Server) TLSAddr() net.Addr {
	if s.tlsPort.listener == nil {
		return nil
	}
	return s.tlsPort.listener.Addr()
}

// acceptTLS performs the TLS handshake in a goroutine, then serves the client.
func (s *Server) acceptTLS(nc net.Conn) {
	if !s.tlsPort.beginHandshake(nc, s.Settings().AllowedClients()) {
		s.stats.rejected.Add(1)
		s.cfg.Observe(Event{Kind: EventRejected, Addr: nc.RemoteAddr().String(), Reason: reasonLimit})
		_ = nc.Close()
		return
	}
	s.tlsPort.clients.Go(func() {
		defer s.tlsPort.endHandshake(nc)
		t := tls.Server(netpoll.NewTLSTransport(nc), s.cfg.TLS)
		ctx, stop := context.WithTimeout(context.Background(), handshakeTimeout)
		err := t.HandshakeContext(ctx)
		stop()
		if err != nil {
			_ = nc.Close()
			s.cfg.Observe(Event{Kind: EventRejected, Addr: nc.RemoteAddr().String(), Reason: reasonHandshake + err.Error()})
			return
		}
		s.serveConn(t)
	})
}

func (s *tlsPort) beginHandshake(nc net.Conn, limit int) bool {
	s.Lock()
	defer s.Unlock()
	if len(s.conns) > limit { // allow one extra, which gets the max clients error
		return false
	}
	s.conns[nc] = struct{}{}
	return true
}

func (s *tlsPort) endHandshake(nc net.Conn) {
	s.Lock()
	defer s.Unlock()
	delete(s.conns, nc)
}

// abortHandshakes interrupts the handshakes in progress, and waits for their goroutines.
func (s *tlsPort) abortHandshakes() {
	s.Lock()
	for nc := range s.conns {
		_ = nc.SetDeadline(time.Now())
	}
	s.Unlock()
	s.clients.Wait()
}
