package respserver

import (
	"bufio"
	"context"
	"errors"
	"net"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

var errStopped = errors.New("the client port is shutting down")

// Probe sends a PING the way a client does, and waits for the reply. The command passes a new socket, the
// event loop, the parser, a step of the core and, with three routers, a ReadIndex round. It needs no server.
//
// Probe may block beyond ctx if the core is stuck.
func (s *Server) Probe(ctx context.Context) error { return s.withProbe(ctx, Ping) }

// WithConn calls use with a connection that has all permissions and is hidden from users: see probeHost.
func (s *Server) WithConn(ctx context.Context, use func(net.Conn) error) error {
	return s.withProbe(ctx, use)
}

// withProbe calls use with an internal connection. If ctx ends or the port stops first, it interrupts use.
func (s *Server) withProbe(ctx context.Context, use func(net.Conn) error) error {
	near, far, err := netpoll.Pair()
	if err != nil {
		return err
	}
	defer near.Close()
	c, err := s.openProbe(far)
	if err != nil {
		return err
	}
	defer s.helpers.Done()
	defer c.close(reasonStopped)
	result := make(chan error, 1)
	go func() { result <- use(near) }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		err = ctx.Err()
	case <-s.done:
		err = errStopped
	}
	near.Close()
	<-result
	return err
}

// Ping sends a PING and waits for any reply. NOAUTH proves liveness as well as PONG does.
func Ping(conn net.Conn) error {
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return err
	}
	_, err := bufio.NewReaderSize(conn, 256).ReadSlice('\n')
	return err
}

// addHelper makes TurnOff wait for a call of s.helpers.Done. It returns false if the port has stopped.
func (s *Server) addHelper() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.mu.stopped {
		s.helpers.Add(1) // the loops outlive the helpers
	}
	return !s.mu.stopped
}

// openProbe serves a probe's connection. On success the caller must call s.helpers.Done.
func (s *Server) openProbe(conn net.Conn) (*Conn, error) {
	if !s.addHelper() {
		return nil, errors.Join(errStopped, conn.Close())
	}
	c, err := s.serveProbe(conn)
	if err != nil {
		s.helpers.Done()
	}
	return c, err
}

func (s *Server) serveProbe(conn net.Conn) (*Conn, error) {
	socket, err := s.cfg.Loops[int(s.probes.Add(1))%len(s.cfg.Loops)].Register(conn)
	if err != nil {
		return nil, err
	}
	c := newConn(s, socket, &s.probeLimits, probeHost{(*host)(s)})
	c.probe = true
	socket.Serve(c, false)
	return c, nil
}

// IsClient reports whether replies go to a client, and not to the router itself or to an indexer. Those repeat a failed
// request for as long as a standby loads, which must not look like errors of clients.
func IsClient(r Replies) bool {
	switch r := r.(type) {
	case replySignal:
		return false
	case *Conn:
		return !r.probe
	}
	return true
}

// probeHost hides probes from users: they need no password, ignore CLIENT PAUSE, and do not appear in
// command statistics, the slow log or MONITOR.
type probeHost struct{ *host }

func (h probeHost) BeginBatch() (int64, resp.Checks) { return h.Micros(), 0 }
func (probeHost) WithUsers(use func(*acl.Users))     { use(acl.New("")) }
func (probeHost) AddCounts(n *resp.Counts)           {}
func (probeHost) AddSlowCommand(resp.SlowCommand)    {}
