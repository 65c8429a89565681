//go:build linux && !portable

package netpoll

import (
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

// Socket is a connection that a loop serves. Read never waits. The rest is as with any net.Conn,
// but for the deadline for reads, which there is none of.
type Socket struct {
	served
	descriptor
	local, remote net.Addr
	closed        atomic.Bool
	tls           *tlsState // nil: without TLS

	unblocked chan struct{} // the socket may take more
	mu        struct {
		sync.Mutex
		interest uint32 // that the kernel knows of
		deadline time.Time
	}
}

// Take takes a connection over from the Go runtime, or one of TLS that has a Carrier. It is closed if that
// fails. Nothing is read before Serve.
func (l *Loop) Take(conn net.Conn) (*Socket, error) {
	s := &Socket{served: served{loop: l}, local: conn.LocalAddr(), remote: conn.RemoteAddr(), unblocked: make(chan struct{}, 1)}
	conn = unwrapProxied(conn)
	if t, ok := conn.(*tls.Conn); ok {
		s.tls = newSecret(t, s.receive)
		conn = unwrapProxied(s.tls.carrier.Conn)
	}
	if err := s.take(conn); err != nil {
		return nil, err
	}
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

// watch says whether the kernel is to tell when there is something to read.
func (s *Socket) watch(on bool) {
	if on != s.watched {
		s.watched = on
		s.ask(unix.EPOLLIN, on)
	}
	if on && s.tls != nil && s.tls.more {
		s.loop.enqueue(s)
	}
}

// ask changes what the kernel tells of the socket. One that it can't watch is closed.
func (s *Socket) ask(event uint32, on bool) {
	if s.tell(event, on) != nil {
		_ = s.Close()
	}
}

// tell has the kernel know what it is to tell. Of a socket of which nothing is to be told it must not
// know: it would tell of a broken connection again and again.
func (s *Socket) tell(event uint32, on bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	before, now := s.mu.interest, s.mu.interest&^event
	if on {
		now |= event
	}
	if now == before || !s.use() {
		return nil
	}
	defer s.unuse()
	op := unix.EPOLL_CTL_MOD
	switch {
	case before == 0:
		op = unix.EPOLL_CTL_ADD
	case now == 0:
		op = unix.EPOLL_CTL_DEL
	}
	s.mu.interest = now
	return epollCtlError(unix.EpollCtl(s.loop.epoll, op, s.fd, &unix.EpollEvent{Fd: int32(s.fd), Events: now}))
}

func (s *Socket) unuse() {
	if !s.leave() {
		return
	}
	files := &s.loop.files
	files.Lock()
	delete(files.sockets, int32(s.fd))
	files.Unlock()
	unix.Close(s.fd)
}

// ErrAgain means that there is nothing to read now.
var ErrAgain error = syscall.EAGAIN

// Read reads what is there.
func (s *Socket) Read(b []byte) (int, error) {
	if s.tls != nil {
		return s.tls.read(b)
	}
	return s.receive(b)
}

// receive is Read without TLS.
func (s *Socket) receive(b []byte) (int, error) {
	n, err := s.attempt(unix.SYS_READ, b)
	if n == 0 && err == nil && len(b) > 0 {
		err = io.EOF
	}
	return n, err
}

// TryWrite writes what the socket takes now, which may be nothing. Then the same bytes must be written again.
func (s *Socket) TryWrite(b []byte) (int, error) {
	n, err := s.attempt(unix.SYS_WRITE, s.seal(b))
	if err == ErrAgain {
		err = nil
	}
	return s.took(b, n), err
}

// seal gives what the system is to write for b.
func (s *Socket) seal(b []byte) []byte {
	if s.tls != nil {
		return s.tls.seal(b)
	}
	return b
}

// took gives how many bytes of b count as written if the system took n of what seal gave.
func (s *Socket) took(b []byte, n int) int {
	if s.tls != nil {
		return s.tls.took(b, n)
	}
	return n
}

// attempt makes a system call that does not block.
func (s *Socket) attempt(call uintptr, b []byte) (int, error) {
	if !s.use() {
		return 0, net.ErrClosed
	}
	defer s.unuse()
	return s.call(call, b)
}

// Write writes all of b, however long that takes.
func (s *Socket) Write(b []byte) (done int, err error) {
	for done < len(b) {
		n, err := s.TryWrite(b[done:])
		done += n
		if n == 0 && err == nil {
			err = s.waitForRoom()
		}
		if err != nil {
			return done, err
		}
	}
	return done, nil
}

func (s *Socket) waitForRoom() error {
	s.mu.Lock()
	deadline := s.mu.deadline
	s.mu.Unlock()
	var late <-chan time.Time
	if !deadline.IsZero() {
		t := time.NewTimer(time.Until(deadline))
		defer t.Stop()
		late = t.C
	}
	s.ask(unix.EPOLLOUT, true)
	select {
	case <-s.unblocked:
		return nil
	case <-late:
		return os.ErrDeadlineExceeded
	}
}

// unblock lets a Write go on.
func (s *Socket) unblock() {
	s.ask(unix.EPOLLOUT, false)
	select {
	case s.unblocked <- struct{}{}:
	default: // it was told
	}
}

// Close ends the connection, and has the member read an error.
func (s *Socket) Close() error {
	if s.closed.Swap(true) {
		return net.ErrClosed
	}
	if s.tls != nil {
		s.farewell()
	}
	_ = unix.Shutdown(s.fd, unix.SHUT_RDWR) // whoever uses it is told at once
	s.unblock()
	s.unuse()
	s.wasClosed()
	return nil
}

// LocalAddr implements net.Conn.
func (s *Socket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements net.Conn.
func (s *Socket) RemoteAddr() net.Addr { return s.remote }

// SetWriteDeadline implements net.Conn for the writes that begin after it.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	s.mu.deadline = t
	s.mu.Unlock()
	s.unblock() // a Write under way looks again
	return nil
}

// SetReadDeadline implements net.Conn. It does nothing: no Read waits.
func (s *Socket) SetReadDeadline(time.Time) error { return nil }

// SetDeadline implements net.Conn.
func (s *Socket) SetDeadline(t time.Time) error { return s.SetWriteDeadline(t) }
