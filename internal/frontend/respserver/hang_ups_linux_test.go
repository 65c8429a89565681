//go:build !portable

package respserver

import (
	"net"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// Each client sends its first input, is silent for an hour, sends its last input, and closes its side.
func TestHangUpReportsTheWaitSinceTheLastInput(t *testing.T) {
	const parks = "GET k\r\nDBSIZE\r\nGET k\r\n" // the connection is not read behind it
	for name, c := range map[string]struct {
		first, last string
		hasWaited   bool
	}{
		"timeout":                    {"INCR n\r\n", "", true},
		"timeout under backpressure": {parks, "", true},
		"timeout after REPLY ON":     {"CLIENT REPLY OFF\r\nCLIENT REPLY ON\r\nINCR n\r\n", "", true},
		"late command":               {"INCR n\r\n", "INCR n\r\n", false},
		"late QUIT":                  {"INCR n\r\n", "QUIT\r\n", false},
		"late unread command":        {parks, "INCR n\r\n", false},
		"REPLY OFF":                  {"CLIENT REPLY OFF\r\nINCR n\r\n", "", false},
		"REPLY OFF and ON":           {"CLIENT REPLY OFF\r\nINCR n\r\nCLIENT REPLY ON\r\n", "", false},
		"REPLY SKIP":                 {"CLIENT REPLY SKIP\r\nINCR n\r\n", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, e := startPort(t, nil)
			e.holdReplies()
			defer e.release()
			k := dial(t, s)
			k.send(c.first)
			<-e.arrived
			conn := s.listMemoryHolders()[0]
			awaitLocked(t, conn, "the loop watches the client", func() bool { return conn.mu.silence.isWatched })
			conn.mu.Lock()
			conn.mu.silence.since -= time.Hour.Milliseconds()
			conn.mu.Unlock()
			k.send(c.last)
			require.NoError(t, k.conn.(*net.TCPConn).CloseWrite())
			awaitLocked(t, conn, "the loop notices the close", func() bool { return conn.mu.session.HasHungUp() })
			hungUp := s.TakeHungUp()
			require.Equal(t, len(hungUp) == 1 && hungUp[0].WaitedMillis >= time.Hour.Milliseconds(), c.hasWaited)
		})
	}
}

// A client that closes with unread replies resets its connection. A stall may then outlast Config.FinishTimeout.
func TestUnreadCommandsOfAResetConnectionRun(t *testing.T) {
	s, e := startPort(t, nil)
	e.holdReplies()
	k := dial(t, s)
	k.send("GET k\r\nDBSIZE\r\nGET k\r\n")
	<-e.arrived
	conn := s.listMemoryHolders()[0]
	k.send("SET k v\r\n")
	require.Eventually(t, "the command arrives", conn.socket.HasUnreadData)
	require.NoError(t, k.conn.(*net.TCPConn).SetLinger(0))
	require.NoError(t, k.conn.Close())
	require.Eventually(t, "the reset arrives", func() bool { return conn.socket.InspectPeer().Reset })
	conn.endInput()
	e.release()
	require.Eventually(t, "the connection ends", func() bool { return s.ConnCount() == 0 })
	dial(t, s).expect("GET k", "$1", "v")
}

func awaitLocked(t *testing.T, c *Conn, goal string, holds func() bool) {
	t.Helper()
	require.Eventually(t, goal, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return holds()
	})
}

// A throttled connection notices a close only when the throttling ends.
func TestUnwatchedTimeIsNoWait(t *testing.T) {
	s := inputSilence{since: monoMillis() - time.Hour.Milliseconds(), isWatched: true}
	s.setWatched(false)
	require.Equal(t, s.measureMillis(), 0)
	s.setWatched(true)
	require.Equal(t, s.measureMillis() < time.Hour.Milliseconds(), true)
}
