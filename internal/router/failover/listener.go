package failover

import (
	"net"
)

// handed is a listener whose connections somebody else has accepted.
type handed struct {
	conns  chan net.Conn
	closed chan struct{}
	addr   net.Addr
}

func newHanded(addr net.Addr) *handed {
	return &handed{make(chan net.Conn), make(chan struct{}), addr}
}

// Accept implements net.Listener.
func (h *handed) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It is called once.
func (h *handed) Close() error {
	close(h.closed)
	return nil
}

// Addr implements net.Listener.
func (h *handed) Addr() net.Addr { return h.addr }

// hand gives it a connection, and reports whether it was still open.
func (h *handed) hand(conn net.Conn) bool {
	select {
	case h.conns <- conn:
		return true
	case <-h.closed:
		return false
	}
}
