package failover

import (
	"net"
)

// chanListener is a net.Listener that is fed with connections accepted elsewhere. It lets the ports outlive
// a core.
type chanListener struct {
	conns  chan net.Conn
	closed chan struct{}
	addr   net.Addr
}

func newChanListener(addr net.Addr) *chanListener {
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

// deliver passes a connection to Accept. It returns false if the listener is closed.
func (h *chanListener) deliver(conn net.Conn) bool {
	select {
	case h.conns <- conn:
		return true
	case <-h.closed:
		return false
	}
}
