//go:build !portable

package netpoll

import (
	"errors"
	"io"
	"net"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// unwatchable returns a socket that epoll refuses to add, because it is already in the set.
func unwatchable(t *testing.T, l *Loop) (*Socket, *net.TCPConn) {
	t.Helper()
	s, far := pair(t, l)
	require.NoError(t, unix.EpollCtl(l.kernel.(*linuxKernel).epoll, unix.EPOLL_CTL_ADD, s.fd, &unix.EpollEvent{Fd: int32(s.fd)}))
	return s, far
}

// A socket that epoll refuses is closed, and the others are still served.
func TestUnwatchableSocket(t *testing.T) {
	arrived := make(chan string, 1)
	l := run(t, func(batch []step.Input) { arrived <- string(batch[0].Key) })
	s, far := unwatchable(t, l)
	e := serveEcho(s)
	<-e.over
	if !errors.Is(e.err, net.ErrClosed) {
		t.Errorf("it ended with %v", e.err)
	}
	if _, err := far.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the other end reads %v", err)
	}
	s, _ = unwatchable(t, l)
	if _, err := s.Write(make([]byte, 64<<20)); !errors.Is(err, net.ErrClosed) { // exceeds the socket buffer
		t.Errorf("a write that has to wait: %v", err)
	}
	s, far = pair(t, l)
	serveEcho(s)
	_, _ = io.WriteString(far, "hello")
	if got := <-arrived; got != "hello" {
		t.Errorf("another got %q", got)
	}
}

// If io_getevents fails, every operation fails, and later ones use plain system calls.
func TestGetEventsFailure(t *testing.T) {
	a := acquireAIO()
	was := a.context
	defer func() { a.context = was; a.release() }()
	a.context = 1 // invalid
	transfers := make([]Transfer, 2)
	a.collect(transfers)
	for _, transfer := range transfers {
		require.ErrorIs(t, transfer.Err, syscall.EIO)
	}
	require.Equal(t, a.context, 0)
}
