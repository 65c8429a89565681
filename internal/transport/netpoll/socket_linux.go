//go:build linux && !portable

package netpoll

import (
	"cmp"
	"crypto/tls"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Socket is a connection that a Loop serves. It behaves like any net.Conn, except that Read never blocks
// and there is no read deadline.
type Socket struct {
	loopState
	descriptor
	local, remote net.Addr
	closed        atomic.Bool
	tls           *tlsState // nil without TLS

	unblocked chan struct{} // signaled when the socket may be writable
	mu        struct {
		sync.Mutex
		interest uint32 // events registered with epoll
		deadline time.Time
	}
}

// Register transfers conn from the Go runtime to the loop. A *tls.Conn must be built on a TLSTransport. On
// error conn is closed. Nothing is read before Serve.
func (l *Loop) Register(conn net.Conn) (*Socket, error) {
	s := &Socket{loopState: loopState{loop: l}, local: conn.LocalAddr(), remote: conn.RemoteAddr(), unblocked: make(chan struct{}, 1)}
	conn = unwrapProxied(conn)
	if t, ok := conn.(*tls.Conn); ok {
		s.tls = newTLSState(t, s.readRaw)
		conn = unwrapProxied(s.tls.transport.Conn)
	}
	fd, err := l.kernel.Adopt(conn)
	if err != nil {
		return nil, err
	}
	s.open(fd)
	l.files.Lock()
	l.files.sockets[int32(s.fd)] = s
	l.files.Unlock()
	return s, nil
}

func unwrapProxied(conn net.Conn) net.Conn {
	if p, ok := conn.(*Proxied); ok {
		return p.Conn
	}
	return conn
}

// watch has the poller report e, and no other event of the input.
func (s *Socket) watch(e event) {
	if e != s.watched {
		s.changeInterest(epollEvents[s.watched], epollEvents[e])
		s.watched = e
	}
	if e == readable && s.tls != nil && s.tls.more {
		s.loop.enqueue(s, readable)
	}
}

// changeInterest removes and adds epoll events. It closes the socket if epoll refuses.
func (s *Socket) changeInterest(remove, add uint32) {
	if s.updateEpoll(remove, add) != nil {
		_ = s.Close()
	}
}

func (s *Socket) updateEpoll(remove, add uint32) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, now := s.mu.interest, s.mu.interest&^remove|add
	if now == before || !s.ref() {
		return nil
	}
	defer s.unref()
	s.mu.interest = now
	return s.loop.kernel.Watch(s.fd, before, now)
}

func (s *Socket) unref() {
	if !s.decRef() {
		return
	}
	files := &s.loop.files
	files.Lock()
	delete(files.sockets, int32(s.fd))
	files.Unlock()
	s.loop.kernel.Close(s.fd)
}

// ErrAgain means that no data is available now.
var ErrAgain error = syscall.EAGAIN

// Read returns the available data, or ErrAgain.
func (s *Socket) Read(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.read(b)
	}
	return s.readRaw(b)
}

// readRaw reads from the socket, below TLS.
func (s *Socket) readRaw(b []byte) (int, error) {
	if s.closed.Load() { // a writer may still keep the descriptor open
		return 0, net.ErrClosed
	}
	n, err := s.tryTransfer(Receive, b)
	if n == 0 && err == nil && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

// TryWrite writes as much as the socket accepts without blocking. If it returns 0, the caller must retry
// with the same bytes.
func (s *Socket) TryWrite(b []byte) (int, error) {
	n, err := s.tryTransfer(Send, s.encrypt(b))
	return s.finishWrite(b, n, err)
}

// TryWriteVector is like TryWrite for the concatenation of at most MaxVector buffers. With TLS it writes
// nothing, and the caller must use TryWrite.
func (s *Socket) TryWriteVector(buffers [][]byte) (int, error) {
	if s.tls != nil {
		return 0, nil
	}
	if !s.ref() {
		return 0, net.ErrClosed
	}
	defer s.unref()
	return s.loop.kernel.WriteVector(s.fd, buffers)
}

// encrypt returns the bytes to write to the socket for b: b itself without TLS.
func (s *Socket) encrypt(b []byte) []byte {
	if s.tls != nil {
		return s.tls.encrypt(b)
	}
	return b
}

// finishWrite turns the kernel's result for the bytes from encrypt into the result of TryWrite for b.
func (s *Socket) finishWrite(b []byte, n int, err error) (int, error) {
	if err == ErrAgain {
		err = nil
	}
	if s.tls != nil {
		return s.tls.advance(b, n), cmp.Or(err, s.tls.writeErr)
	}
	return n, err
}

// tryTransfer makes a non-blocking system call while holding a reference to the descriptor.
func (s *Socket) tryTransfer(d Direction, b []byte) (int, error) {
	if !s.ref() {
		return 0, net.ErrClosed
	}
	defer s.unref()
	return s.loop.kernel.Transfer(d, s.fd, b)
}

// Write blocks until all of b is written, or until an error or the write deadline.
func (s *Socket) Write(b []byte) (done int, err error) {
	for done < len(b) {
		n, err := s.TryWrite(b[done:])
		done += n
		if n == 0 && err == nil {
			err = s.awaitWritable()
		}
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

func (s *Socket) awaitWritable() error {
	s.mu.Lock()
	deadline := s.mu.deadline
	s.mu.Unlock()
	var late <-chan time.Time
	if !deadline.IsZero() {
		t := time.NewTimer(time.Until(deadline))
		defer t.Stop()
		late = t.C
	}
	s.changeInterest(0, unix.EPOLLOUT)
	select {
	case <-s.unblocked:
		return nil
	case <-late:
		return os.ErrDeadlineExceeded
	}
}

// unblock wakes a blocked Write.
func (s *Socket) unblock() {
	s.changeInterest(unix.EPOLLOUT, 0)
	select {
	case s.unblocked <- struct{}{}:
	default: // already signaled
	}
}

// CloseWrite ends the output, behind the bytes that the kernel has yet to send. It may be called again.
func (s *Socket) CloseWrite() {
	if s.ref() {
		defer s.unref()
		s.shutDown(unix.SHUT_WR)
	}
}

func (s *Socket) shutDown(how int) {
	if s.tls != nil {
		s.sendCloseNotify()
	}
	s.loop.kernel.Shutdown(s.fd, how)
}

// Close closes the connection. The handler's next read fails.
func (s *Socket) Close() error {
	if s.closed.Swap(true) {
		return net.ErrClosed
	}
	s.shutDown(unix.SHUT_RDWR) // concurrent reads and writes fail immediately
	s.unblock()
	s.unref()
	s.notifyClosed()
	return nil
}

// LocalAddr implements net.Conn.
func (s *Socket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements net.Conn.
func (s *Socket) RemoteAddr() net.Addr { return s.remote }

// SetWriteDeadline implements net.Conn.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	s.mu.deadline = t
	s.mu.Unlock()
	s.unblock() // make a blocked Write reload the deadline
	return nil
}

// SetReadDeadline implements net.Conn. It does nothing, since Read never blocks.
func (s *Socket) SetReadDeadline(time.Time) error { return nil }

// SetDeadline implements net.Conn.
func (s *Socket) SetDeadline(t time.Time) error { return s.SetWriteDeadline(t) }
