package failover

import (
	"net"
)

// chanListener is a listener whose connections somebody else has accepted.
type chanListener struct {
	conns  chan net.Conn
	closed chan struct{}
	addr   net.Addr
}

func newHanded(addr net.Addr) *chanListener {
	return &chanListener{make(chan net.Conn), make(chan struct{}), addr}
}

// Accept implements net.Listener.
func (h *chanListener) Accept() (net.Conn, error) {
	select {
	case conn := <-h.conns:
		return conn, nil
	case <-h.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It is called once.
func (h *chanListener) Close() error {
	close(h.closed)
	return nil
}

// Addr implements net.Listener.
func (h *chanListener) Addr() net.Addr { return h.addr }

// hand gives it a connection, and reports whether it was still open.
func (h *chanListener) hand(conn net.Conn) bool {
	select {
	case h.conns <- conn:
		return true
	case <-h.closed:
		return false
	}
}
