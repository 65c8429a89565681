package netpoll

import (
	"net"
	"sync"
)

// TLSTransport is the connection below TLS, which needs one so that a loop can take it:
// tls.Server(Carry(conn), …), then the handshake, then Take. From Take on TLS calculates only. What it
// reads was read by the loop, and what it writes waits for who writes to the socket.
type TLSTransport struct {
	net.Conn
	receive func([]byte) (int, error) // reads the socket; nil: no loop has taken it
	arrived []byte                    // and not read by TLS
	end     error                     // comes behind it; nil: receive tells
	mu      struct {
		sync.Mutex
		leaving []byte // was written by TLS; once taken
		left    int    // bytes of it that the socket took
		lent    bool   // the system has the rest
	}
}

// Carry is the carrier of a connection of which some bytes may have been read.
func Carry(conn net.Conn, read ...byte) *TLSTransport {
	return &TLSTransport{Conn: conn, arrived: read}
}

func (c *TLSTransport) Read(b []byte) (n int, err error) {
	if len(c.arrived) > 0 {
		n = copy(b, c.arrived)
		c.arrived = c.arrived[n:]
		return n, nil
	}
	switch {
	case c.receive == nil:
		return c.Conn.Read(b)
	case c.end != nil:
		return 0, c.end
	}
	return c.receive(b)
}

func (c *TLSTransport) Write(b []byte) (int, error) {
	if c.receive == nil {
		return c.Conn.Write(b)
	}
	c.mu.Lock()
	c.mu.leaving = append(c.mu.leaving, b...)
	c.mu.Unlock()
	return len(b), nil
}
