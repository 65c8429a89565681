package member

import (
	"errors"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/link"
)

// errTaken ends the talk on a connection that is a client's.
var errTaken = errors.New("it is a client's")

// errNotTaken means that the other router does not lead, or not yet.
var errNotTaken = errors.New("the other router takes no clients")

// Port is one of the ports for clients.
type Port uint8

// The ports.
const (
	Clear Port = iota
	TLS        // whose bytes are passed on as they are
	Ports

	// Report is for no client: the router that leads tells the caller how the store is.
	Report = Ports
)

// Way is a connection to another member that can say that it sends nothing more.
type Way interface {
	net.Conn
	CloseWrite() error
}

// Pass makes a connection to another member for what a client says at a port. It takes until then at most.
func (m *Member) Pass(to int, port Port, until time.Time) (Way, error) {
	dialer := net.Dialer{Deadline: until}
	conn, err := dialer.Dial("tcp", m.cfg.Addresses[to])
	if err != nil {
		return nil, err
	}
	open, err := m.ask(conn, port, until)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return open.(Way), open.SetDeadline(time.Time{})
}

func (m *Member) ask(conn net.Conn, port Port, until time.Time) (net.Conn, error) {
	encrypt := m.cfg.Encrypt && port != TLS // else it would be twice
	open, err := link.Open(conn, link.Caller, m.cfg.Secret, encrypt, time.Until(until))
	if err != nil {
		return nil, err
	}
	if err := open.SetDeadline(until); err != nil {
		return nil, err
	}
	if _, err := open.Write(frame{client, []byte{byte(port)}}.append(nil)); err != nil {
		return nil, err
	}
	if _, err := read(open); err != nil { // who it is
		return nil, err
	}
	if answer, err := read(open); err != nil || answer.kind != taken {
		return nil, errNotTaken
	}
	return open, nil
}

// adopt takes a client's connection that another member passes on.
func (m *Member) adopt(conn net.Conn, f frame) error {
	if err := conn.SetDeadline(time.Time{}); err != nil {
		return err
	}
	if len(f.body) != 1 || f.body[0] > byte(Report) {
		return errFrame
	}
	if !m.cfg.Core.Serves() {
		return errNotTaken
	}
	if _, err := conn.Write(frame{taken, nil}.append(nil)); err != nil {
		return err
	}
	m.cfg.Core.Take(conn, Port(f.body[0]))
	return errTaken
}
