package respserver

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The shares of any number of connections stay within the limit, and the last connection still gets one.
func TestReplyBudgetShares(t *testing.T) {
	for _, n := range []int{1, 4, 20, 1000} {
		a := replyBudget{limit: 64 << 20}
		var sum int64
		for range n {
			sum += a.raiseCharge(0, 1<<30)
		}
		if sum != a.used.Load() || sum > a.limit || n <= 20 && sum > a.limit*3/4 {
			t.Errorf("%d connections hold %d of %d bytes, %d are counted", n, sum, a.limit, a.used.Load())
		}
		if a.share() < exemptBytes {
			t.Errorf("beside %d connections one may hold %d bytes", n, a.share())
		}
	}
}

// Values that the core has lent to slow clients leave the others their windows.
func TestLentValuesDoNotShrinkShares(t *testing.T) {
	const limit = 8 << 20
	a := replyBudget{limit: limit}
	var v sharedValues
	v.init(&a, func(int) {})
	for range 2 {
		v.acquire(make([]byte, limit/2), resp.CoreBudget)
	}
	require.Equal(t, a.share(), limit/shareDivisor)
	require.Equal(t, a.raiseCharge(0, limit), limit/shareDivisor)
	require.Equal(t, a.retainedCharge(limit), busyCharge)
}

func TestReplyBudgetNextCharge(t *testing.T) {
	for _, c := range []struct {
		name                            string
		others, charged, holds, may, to int64
	}{
		{"a little is not charged", 0, 0, exemptBytes, 0, 0},
		{"what is expected is not charged by itself", 0, 0, 0, 1 << 20, 0},
		{"what is there is", 0, 0, 1 << 20, 0, 1 << 20},
		{"more than was asked for", 0, 1 << 20, 3 << 20, 0, 3 << 20},
		{"what is still expected stays", 0, 4 << 20, 1 << 20, 2 << 20, 4 << 20},
		{"what is over is given back", 0, 8 << 20, 1 << 20, 1 << 20, 2 << 20},
		{"who is busy keeps a little", 0, 8 << 20, 0, 0, busyCharge},
		{"but not if memory is short", 10 << 20, 8 << 20, 0, 0, 0},
	} {
		a := replyBudget{limit: 20 << 20}
		a.used.Store(c.others + c.charged)
		if to := a.nextCharge(c.charged, c.holds, c.may); to != c.to {
			t.Errorf("%s: charged %d, want %d", c.name, to, c.to)
		}
	}
}

// startHogs connects clients that each request n values of the given size, and read nothing.
func startHogs(t *testing.T, s *Server, clients, n, size int) {
	t.Helper()
	k := dial(t, s)
	value := strings.Repeat("x", size)
	k.send(fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", size, value))
	k.want("+OK")
	for range clients {
		hog := dial(t, s)
		_ = hog.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // otherwise the kernel buffers several MiB
		hog.send(strings.Repeat("GET k\r\n", n))
	}
	require.Eventually(t, "blocked clients", func() bool { return s.commandCount() > int64(clients) && areBlocked(s, clients) })
}

// areBlocked reports whether at least the given number of connections are blocked on unread replies.
func areBlocked(s *Server, clients int) bool {
	for _, c := range s.connections() {
		if c.out.Pending() > 0 && c.waiting.Load() {
			clients--
		}
	}
	return clients <= 0
}

// Unread replies are bounded over all clients, and clients that do read are still served.
func TestClientsThatDoNotRead(t *testing.T) {
	const limit, size = 2 << 20, 4 << 10
	for _, n := range []int{5, 20, 40} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s, _ := startPort(t, func(c *Config) {
				disableReaper(c) // otherwise the first could be disconnected before the last is blocked
				c.Settings.ReplyBytes = limit
			})
			startHogs(t, s, n, 4000, size)
			held := int64(0)
			for _, c := range s.connections() {
				held += int64(c.out.Pending())
			}
			if bound := int64(limit + n*(exemptBytes+2*size)); held > bound || s.Stats().ReplyBytes > bound {
				t.Errorf("%d bytes wait for their clients, %d are counted, want %d at most", held, s.Stats().ReplyBytes, bound)
			}
			k := dial(t, s)
			for range 100 {
				k.send("GET k\r\n")
				k.line()
				if v := k.line(); len(v) != size {
					t.Fatalf("a neighbour got %d bytes", len(v))
				}
			}
		})
	}
}

// disableReaper leaves the checks of connections to the test.
func disableReaper(c *Config) { c.reapInterval = time.Hour }

// checkStalls runs the checks of the given number of seconds after *now, and advances that.
func checkStalls(s *Server, now *int64, seconds int) {
	for range seconds {
		*now += second
		s.closeStalled(*now)
	}
}

// A client has a second to read its replies once they limit another client's window, and otherwise a minute.
func TestClientsThatDoNotReadAreDisconnected(t *testing.T) {
	events := make(chan Event, 100)
	s, _ := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.ReplyBytes = 4 << 20
	})
	const clients = 60 // more clients get closer to the limit
	startHogs(t, s, clients, 4000, 16<<10)
	if !s.replies.isNearlyFull() {
		t.Fatalf("%d bytes are counted", s.replies.used.Load())
	}
	now := monoMillis()
	s.closeStalled(now)
	s.closeStalled(now + second - 1)
	if countAborted(s) > 0 || s.ConnCount() != clients+1 {
		t.Fatal("cut off too early")
	}
	other := dial(t, s)
	require.Eventually(t, "the stall check", func() bool { // the kernel may still transfer some bytes
		other.send(strings.Repeat("GET k\r\n", 100))
		for range 2 * 100 {
			other.line()
		}
		checkStalls(s, &now, 1)
		return !s.replies.isNearlyFull()
	})
	wantClosed(t, events, reasonNotReading+reasonPressure)
}

func countAborted(s *Server) (n int) {
	for _, c := range s.connections() {
		if c.aborted.Load() {
			n++
		}
	}
	return n
}

// pauseInReply connects a client that stops reading in the middle of a reply above the budgets.
func pauseInReply(t *testing.T, events chan Event) (*Server, *mapEngine, *Conn) {
	t.Helper()
	const size = 12 << 20 // the kernel buffers part of it
	s, engine := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.ReplyBytes, c.Settings.Core.LargeBytes, c.Limits.MaxValue = 1<<20, size, size
	})
	k := dial(t, s)
	_ = k.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // otherwise its kernel keeps accepting data
	k.send(set("k", size) + strings.Repeat("x", size) + "\r\n")
	k.want("+OK")
	k.send("GET k\r\n")
	require.Eventually(t, "a blocked client", func() bool { return areBlocked(s, 1) })
	return s, engine, s.connections()[0]
}

// A client may pause in a long reply while no other client waits for the memory.
func TestPauseInReplyThatDelaysNobody(t *testing.T) {
	s, _, paused := pauseInReply(t, make(chan Event, 10))
	other, now := dial(t, s), monoMillis()
	for range 30 {
		other.expect("INCRBY n 0", ":0")
		checkStalls(s, &now, 1)
	}
	require.Equal(t, paused.aborted.Load(), false)
}

// A client that holds the core's memory is disconnected only if the core waits for it, and another client for the core.
func TestPauseInLentValue(t *testing.T) {
	events := make(chan Event, 10)
	s, engine, paused := pauseInReply(t, events)
	s.replies.lent.Store(s.replies.used.Load()) // mapEngine lends no values
	other, now := dial(t, s), monoMillis()
	engine.awaitsMemory.Store(true)
	checkStalls(s, &now, 10)
	require.Equal(t, paused.aborted.Load(), false)

	engine.awaitsMemory.Store(false)
	engine.holdReplies()
	other.send("INCR n\r\n")
	<-engine.arrived
	checkStalls(s, &now, 10)
	require.Equal(t, paused.aborted.Load(), false)

	engine.awaitsMemory.Store(true)
	require.Eventually(t, "the stall check", func() bool { // the kernel may still transfer some bytes
		checkStalls(s, &now, 1)
		return paused.aborted.Load()
	})
	wantClosed(t, events, reasonNotReading+reasonPressure)
	engine.release()
	other.want(":1")
}

// Above the hard limit the largest holders are disconnected immediately, stalled ones first.
func TestReplyHardLimit(t *testing.T) {
	events := make(chan Event, 100)
	s, _ := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.ReplyBytes, c.Settings.Core.LargeBytes, c.Limits.MaxReply, c.Limits.MaxValue = 1<<20, 1<<20, 12<<20, 16<<20
	})
	const size = 12 << 20 // the kernel buffers part of it
	value := strings.Repeat("x", size)
	k := dial(t, s)
	k.send(set("k", size) + value + "\r\n")
	k.want("+OK")
	nonReader := dial(t, s)
	_ = nonReader.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // otherwise its kernel keeps accepting data
	nonReader.send("GET k\r\n")
	require.Eventually(t, "a blocked client", func() bool { return areBlocked(s, 1) })
	now := monoMillis() - second
	require.Eventually(t, "a stalled client", func() bool { // until a check finds no progress since the previous one
		now++
		s.closeStalled(now)
		for _, c := range s.connections() {
			if c.out.Pending() > 0 && c.progress.since < now {
				return true
			}
		}
		return false
	})
	for range 2 { // both clients hold equally much, but only one is stalled
		k.expect("GET k", fmt.Sprint("$", size), value)
	}
	wantClosed(t, events, reasonLargestHolder)
	if used := s.replies.used.Load(); used > s.replies.hard {
		t.Errorf("%d bytes are counted", used)
	}
}
