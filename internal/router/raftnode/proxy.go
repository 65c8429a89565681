package raftnode

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/transport/link"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// errTaken means that the core has taken over a proxied client's connection.
var errTaken = errors.New("the connection is a client's")

// errNotTaken means that the other router does not serve, or lacks the port.
var errNotTaken = errors.New("it takes no clients at this port")

var errNoReply = errors.New("it does not reply")

// Port says what a proxied connection is for.
type Port uint8

// The ports for clients come first.
const (
	Clear Port = iota
	TLS        // its bytes are passed on as they are
	Ports

	// Report asks the leader for the store's status.
	Report = Ports
	// Probe asks the leader to probe its client path. The reply is PONG, as it is to a PING at Clear.
	Probe = Ports + 1
)

// Way is a connection to the leader that can be half-closed.
type Way interface {
	net.Conn
	CloseWrite() error
}

// DialProxy opens a proxy connection to the leader, for a client at a port. from is the client's connection, whose
// addresses the leader shows; nil if there is no client.
//
// ctx must have a deadline, and bounds only the handshake.
func (m *Member) DialProxy(ctx context.Context, leader int, port Port, from net.Conn) (Way, error) {
	s := m.currentSession(leader)
	if s == nil {
		return nil, errNotTaken
	}
	request := frame{client, []byte{byte(port)}}
	switch legacy := s.legacy.Load(); {
	case legacy && port == Probe:
		request.body[0] = byte(Clear)
	case !legacy && from != nil:
		request.body = append(request.body, from.RemoteAddr().String()+" "+from.LocalAddr().String()...)
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", m.cfg.Addresses[leader])
	if err != nil {
		return nil, err
	}
	deadline, _ := ctx.Deadline()
	keep := context.AfterFunc(ctx, func() { conn.Close() })
	// The client's TLS needs no second layer.
	open, err := link.Open(conn, link.Caller, m.cfg.Secret, m.cfg.Encrypt && port != TLS, time.Until(deadline))
	if err == nil {
		err = requestProxy(open, request, deadline)
	}
	if !keep() {
		err = errNoReply
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return open.(Way), nil
}

func requestProxy(open net.Conn, request frame, deadline time.Time) error {
	if _, err := exchange(open, request, deadline); err != nil {
		return err
	}
	if reply, err := read(open); err != nil || reply.kind != taken {
		return errNotTaken
	}
	return open.SetDeadline(time.Time{})
}

// takeClient gives the core a connection that another router proxies.
func (m *Member) takeClient(conn net.Conn, request frame) error {
	if len(request.body) == 0 || request.body[0] > byte(Probe) {
		return errFrame
	}
	if !m.cfg.Core.Takes(Port(request.body[0])) {
		return errNotTaken
	}
	if _, err := conn.Write(frame{kind: taken}.append(nil)); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	if remote, local, ok := strings.Cut(string(request.body[1:]), " "); ok {
		conn = &netpoll.Proxied{Conn: conn, Remote: parseAddr(remote), Local: parseAddr(local)}
	}
	m.cfg.Core.Take(conn, Port(request.body[0]))
	return errTaken
}

func parseAddr(text string) net.Addr {
	addr, _ := netip.ParseAddrPort(text) // another router has formatted it
	return net.TCPAddrFromAddrPort(addr)
}
