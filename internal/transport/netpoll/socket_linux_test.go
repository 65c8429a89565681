//go:build linux && !portable

package netpoll

import (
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
