//go:build linux && !portable

package netpoll

import (
	"io"
	"net"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

// awaitBytes blocks until the kernel has received n bytes for s.
func awaitBytes(t *testing.T, s *Socket, n int) {
	t.Helper()
	for got := 0; got < n; {
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}}, -1)
		var err error
		got, err = unix.IoctlGetInt(s.fd, unix.SIOCINQ)
		require.NoError(t, err)
	}
}

// The kernel still delivers received data after a shutdown, as long as a writer keeps the descriptor open.
func TestReadAfterClose(t *testing.T) {
	s, far := pair(t, run(t, func([]step.Input) {}))
	_, _ = far.Write([]byte("x"))
	awaitBytes(t, s, 1)
	s.ref()
	defer s.unref()
	s.Close()
	_, err := s.Read(make([]byte, 1))
	require.Equal(t, err, net.ErrClosed)
}

// sentry is a handler that awaits a hang-up, and passes on its first input.
type sentry struct {
	inputs chan Input
	done   bool
}

func (h *sentry) Gather(_ *Batch, in Input) {
	h.inputs <- in
	h.done = true
}

func (h *sentry) NextAction(*WriteBatch) Action {
	if h.done {
		return End
	}
	return AwaitHangUp
}

func TestHangUpBehindUnreadBytes(t *testing.T) {
	for name, end := range map[string]func(*net.TCPConn){
		"half-close": func(c *net.TCPConn) { _ = c.CloseWrite() },
		"reset":      func(c *net.TCPConn) { _ = c.SetLinger(0); _ = c.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			s, far := pair(t, run(t, func([]step.Input) {}))
			h := &sentry{inputs: make(chan Input, 1)}
			_, _ = io.WriteString(far, "unread")
			awaitBytes(t, s, len("unread"))
			s.Serve(h, false)
			end(far)
			in := <-h.inputs
			require.Equal(t, in.HungUp, true)
			require.Equal(t, len(in.Bytes), 0)
		})
	}
}
