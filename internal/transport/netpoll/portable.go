//go:build !linux || portable

package netpoll

import (
	"errors"
	"net"
	"sync"
)

// kernel does without help of the kernel: each socket has a goroutine that reads ahead, one buffer
// at most. It is there for those who develop on other systems.
type kernel struct{ wakeFD chan struct{} }

func (k *kernel) open() error {
	k.wakeFD = make(chan struct{}, 1)
	return nil
}

func (k *kernel) release() {}

func (k *kernel) wakeUp() {
	select {
	case k.wakeFD <- struct{}{}:
	default: // it rings
	}
}

// wait waits for the bell if idle.
func (l *Loop) wait(idle bool) {
	if idle {
		<-l.wakeFD
	}
}

func (l *Loop) readAhead(*Batch) {}

// Socket is a connection that a loop serves. Read never waits.
type Socket struct {
	served
	net.Conn
	mu struct {
		sync.Mutex
		have []byte // was read
		err  error  // came behind it
	}
	emptied chan struct{}
}

// Take takes a connection over. Nothing is read before Serve.
func (l *Loop) Take(conn net.Conn) (*Socket, error) {
	s := &Socket{served: served{loop: l}, Conn: conn, emptied: make(chan struct{}, 1)}
	go s.readAhead()
	return s, nil
}

func (s *Socket) readAhead() {
	buf := make([]byte, readBytes)
	for {
		n, err := s.Conn.Read(buf)
		s.mu.Lock()
		s.mu.have, s.mu.err = buf[:n], err
		s.mu.Unlock()
		s.Wake() // it is settled: see watch
		if err != nil {
			return
		}
		<-s.emptied
	}
}

// receive is Read: the connection is one of TLS itself.
func (s *Socket) receive(b []byte) (int, error) { return s.Read(b) }

func (*Batch) open(_ *Socket, b []byte, err error) ([]byte, error) { return b, err }

// WriteBatch is for systems that can write to many sockets at once, which is not done here.
type WriteBatch struct{}

// Add writes b at once.
func (*WriteBatch) Add(s *Socket, b []byte, then Writer) { then.Wrote(s.Conn.Write(b)) }

// Write does nothing.
func (*WriteBatch) Write() {}

// watch has the socket gathered if there is something to read.
func (s *Socket) watch(on bool) {
	s.watched = on
	s.mu.Lock()
	ready := len(s.mu.have) > 0 || s.mu.err != nil
	s.mu.Unlock()
	if on && ready {
		s.loop.enqueue(s)
	}
}

// Dedicate does nothing here.
func Dedicate() {}

// Patient gives the connection as it is.
func Patient(conn *net.TCPConn) (net.Conn, error) { return conn, nil }

// ErrAgain means that there is nothing to read now.
var ErrAgain = errors.New("there is nothing to read")

// Read reads what is there.
func (s *Socket) Read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := copy(b, s.mu.have)
	switch s.mu.have = s.mu.have[n:]; {
	case n == 0 && s.mu.err != nil:
		return 0, s.mu.err
	case n == 0:
		return 0, ErrAgain
	case len(s.mu.have) == 0 && s.mu.err == nil:
		s.emptied <- struct{}{}
	}
	return n, nil
}

// Close ends the connection, and has the member read an error.
func (s *Socket) Close() error {
	err := s.Conn.Close()
	s.mu.Lock()
	s.mu.have, s.mu.err = nil, net.ErrClosed
	s.mu.Unlock()
	select {
	case s.emptied <- struct{}{}:
	default:
	}
	s.wasClosed()
	return err
}

// Pair returns the two ends of a connection within this process. A loop can take either.
func Pair() (a, b net.Conn, err error) {
	a, b = net.Pipe()
	return a, b, nil
}
