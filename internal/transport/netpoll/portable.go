//go:build !linux || portable

package netpoll

import (
	"errors"
	"net"
	"sync"
)

// poller is the portable fallback for epoll: each socket has a goroutine that reads ahead by at most one
// buffer. It is meant for development on systems other than Linux.
type poller struct{ wakeFD chan struct{} }

func (k *poller) open() error {
	k.wakeFD = make(chan struct{}, 1)
	return nil
}

func (k *poller) release() {}

func (k *poller) wakeUp() {
	select {
	case k.wakeFD <- struct{}{}:
	default: // a wake-up is already pending
	}
}

// wait blocks until wakeUp if idle is set.
func (l *Loop) wait(idle bool) {
	if idle {
		<-l.wakeFD
	}
}

// readTogether makes the reads that have a buffer. Each belongs to the socket at its index.
func (*poller) readTogether(sockets []*Socket, reads []rawRead) {
	for i, s := range sockets {
		if b := reads[i].bytes; len(b) > 0 {
			n, err := s.Read(b)
			reads[i] = rawRead{b[:n:n], err}
		}
	}
}

// Socket is a connection that a Loop serves. Read never blocks.
type Socket struct {
	loopState
	net.Conn
	mu struct {
		sync.Mutex
		have []byte // read ahead, not yet consumed
		err  error  // error that follows the data
	}
	emptied chan struct{}
}

// Register transfers conn to the loop. No data is delivered before Serve.
func (l *Loop) Register(conn net.Conn) (*Socket, error) {
	s := &Socket{loopState: loopState{loop: l}, Conn: conn, emptied: make(chan struct{}, 1)}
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
		s.Wake() // leads to watch, which queues the socket
		if err != nil {
			return
		}
		<-s.emptied
	}
}

// readRaw equals Read: here the underlying connection handles TLS.
func (s *Socket) readRaw(b []byte) (int, error) { return s.Read(b) }

func (*Batch) decrypt(_ *Socket, b []byte, err error) ([]byte, error) { return b, err }

// WriteBatch does not batch in the portable implementation.
type WriteBatch struct{}

// Add writes b immediately.
func (*WriteBatch) Add(s *Socket, b []byte, then Writer) { then.OnWritten(s.Conn.Write(b)) }

// Len returns 0.
func (*WriteBatch) Len() int { return 0 }

// Write does nothing.
func (*WriteBatch) Write() {}

// watch queues the socket if it has the event. A hang-up behind unread data goes unnoticed.
func (s *Socket) watch(e event) {
	s.watched = e
	s.mu.Lock()
	hasData, ended := len(s.mu.have) > 0, s.mu.err != nil
	s.mu.Unlock()
	if e == readable && hasData || e != noEvent && ended {
		s.loop.enqueue(s, e)
	}
}

// Dedicate does nothing in the portable implementation.
func Dedicate() {}

// NoteWakeup does nothing in the portable implementation.
func NoteWakeup() {}

// NewBlockingConn returns conn unchanged.
func NewBlockingConn(conn *net.TCPConn) (net.Conn, error) { return conn, nil }

// ErrAgain means that no data is available now.
var ErrAgain = errors.New("there is nothing to read")

// Read returns the available data, or ErrAgain.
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

// CloseWrite ends the output, if the connection can do that. It may be called again.
func (s *Socket) CloseWrite() {
	if tcp := TCPConnOf(s.Conn); tcp != nil {
		_ = tcp.CloseWrite()
	}
}

// Close closes the connection. The handler's next read fails.
func (s *Socket) Close() error {
	err := s.Conn.Close()
	s.mu.Lock()
	s.mu.have, s.mu.err = nil, net.ErrClosed
	s.mu.Unlock()
	select {
	case s.emptied <- struct{}{}:
	default:
	}
	s.notifyClosed()
	return err
}

// Pair returns the two ends of an in-process connection. Either can be registered with a Loop.
func Pair() (a, b net.Conn, err error) {
	a, b = net.Pipe()
	return a, b, nil
}
