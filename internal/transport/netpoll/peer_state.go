package netpoll

import (
	"crypto/tls"
	"net"
)

// TCPConnOf returns the TCP connection beneath any layers of TLS and Proxied, or nil if there is none.
func TCPConnOf(conn net.Conn) *net.TCPConn {
	switch c := conn.(type) {
	case *net.TCPConn:
		return c
	case *tls.Conn:
		return TCPConnOf(c.NetConn())
	case *TLSTransport:
		return TCPConnOf(c.Conn)
	case *Proxied:
		return TCPConnOf(c.Conn)
	}
	return nil
}

// PeerState is what the kernel knows of the other end of a TCP connection.
type PeerState struct {
	UnackedBytes int
	UnsentBytes  int // the part of UnackedBytes that the kernel has not sent yet
	Reset        bool
}

// InspectPeer returns the state of a connection that the Go runtime serves. It is zero for a closed connection,
// for one without TCP, and on systems other than Linux.
func InspectPeer(conn net.Conn) (state PeerState) {
	tcp := TCPConnOf(conn)
	if tcp == nil {
		return state
	}
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { state = inspectPeer(int(fd)) })
	}
	return state
}
