package respserver

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// tlsPort is the port for encrypted connections. Each becomes a client like any other.
type tlsPort struct {
	listener net.Listener
	clients  sync.WaitGroup
	sync.Mutex
	conns map[net.Conn]struct{} // in their handshake
}

// handshakeTime is what a client has for its handshake.
const handshakeTime = 10 * time.Second

// listenSecure opens the port, if there is to be one.
func (s *Server) listenSecure() (err error) {
	s.secure.conns = map[net.Conn]struct{}{}
	if s.cfg.TLS == nil {
		return nil
	}
	if s.secure.listener = s.cfg.TLSListener; s.secure.listener == nil {
		s.secure.listener, err = net.Listen("tcp", s.cfg.TLSAddr)
	}
	return err
}

// SecureAddr is where clients find the port for encrypted connections; nil = there is none.
func (s *Server) SecureAddr() net.Addr {
	if s.secure.listener == nil {
		return nil
	}
	return s.secure.listener.Addr()
}

// acceptTLS makes a client of an encrypted connection.
func (s *Server) acceptTLS(nc net.Conn) {
	if !s.secure.enter(nc, s.settings.maxClients()) {
		s.stats.rejected.Add(1)
		s.cfg.Observe(Event{Kind: EventRejected, Addr: nc.RemoteAddr().String(), Reason: reasonLimit})
		_ = nc.Close()
		return
	}
	s.secure.clients.Go(func() {
		defer s.secure.leave(nc)
		t := tls.Server(netpoll.Carry(nc), s.cfg.TLS)
		ctx, stop := context.WithTimeout(context.Background(), handshakeTime)
		err := t.HandshakeContext(ctx)
		stop()
		if err != nil {
			_ = nc.Close()
			s.cfg.Observe(Event{Kind: EventRejected, Addr: nc.RemoteAddr().String(), Reason: reasonHandshake + err.Error()})
			return
		}
		s.take(t)
	})
}

func (s *tlsPort) enter(nc net.Conn, most int) bool {
	s.Lock()
	defer s.Unlock()
	if len(s.conns) > most { // one more is told the reason
		return false
	}
	s.conns[nc] = struct{}{}
	return true
}

func (s *tlsPort) leave(nc net.Conn) {
	s.Lock()
	defer s.Unlock()
	delete(s.conns, nc)
}

// end lets no handshake go on.
func (s *tlsPort) end() {
	s.Lock()
	for nc := range s.conns {
		_ = nc.SetDeadline(time.Now())
	}
	s.Unlock()
	s.clients.Wait()
}
