package respserver

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/test/require"
)

const second, minute = 1000, 60_000 // in milliseconds

// set returns the start of a SET command with a value of the given size.
func set(key string, size int) string {
	return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n", len(key), key, size)
}

// beyondGrants is a command that needs the overdraft of a budget of 1 MiB.
var beyondGrants = set("a", 600_000) + strings.Repeat("a", 600_000) + "\r\n"

// halfSent connects a client that stops in the middle of a 3 MiB SET.
func halfSent(t *testing.T, s *Server) {
	t.Helper()
	sent := set("k", 3<<20) + strings.Repeat("x", 1<<20)
	dial(t, s).send(sent)
	require.Eventually(t, "the bytes to arrive", func() bool { return s.ConnCount() == 1 && s.connections()[0].received.Load() == int64(len(sent)) })
}

// Without a spool, a client has a minute to complete a command, but only a second once another waits for the memory.
func TestIncompleteCommandsTimeOut(t *testing.T) {
	events := make(chan Event, 10)
	s, _ := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.RequestBytes = 1 << 20
	})
	halfSent(t, s)
	now := monoMillis()
	s.closeStalled(now)
	s.closeStalled(now + minute - 1)
	if s.ConnCount() != 1 {
		t.Fatal("disconnected without memory pressure")
	}
	k := dial(t, s)
	k.send(beyondGrants)
	require.Eventually(t, "memory pressure", s.requests.underPressure)
	s.closeStalled(now + minute - 1)
	k.want("+OK")
	wantClosed(t, events, reasonStalled+reasonPressure)

	k.conn.Close()
	require.Eventually(t, "the disconnection", func() bool { return s.ConnCount() == 0 })
	<-events
	halfSent(t, s)
	s.closeStalled(now + 2*minute)
	s.closeStalled(now + 3*minute)
	wantClosed(t, events, reasonStalled)
}

// A pause of the router itself does not count as a client's stall.
func TestRouterPauseIsNotAStall(t *testing.T) {
	s, _ := startPort(t, disableReaper)
	halfSent(t, s)
	now := monoMillis()
	s.closeStalled(now)
	s.closeStalled(now + 2*s.cfg.reapInterval.Milliseconds())
	if s.connections()[0].aborted.Load() {
		t.Error("cut off")
	}
}

// A value that is sent to several clients is charged once, both here and in the core.
func TestValuesCountOnce(t *testing.T) {
	var a replyBudget
	var v sharedValues
	freed := 0
	v.init(&a, func(n int) { freed += n })
	value := make([]byte, 1000)
	for range 3 {
		v.acquire(value, resp.CoreBudget)
	}
	v.acquire(value[:10], resp.CoreBudget) // a different value, although it has the same address
	if a.used.Load() != 1010 || a.lent.Load() != 1010 || freed != 2000 {
		t.Errorf("%d bytes are used, %d lent, %d freed", a.used.Load(), a.lent.Load(), freed)
	}
	v.release(value[:10])
	for range 3 {
		v.release(value)
	}
	if a.used.Load() != 0 || a.lent.Load() != 0 || freed != 3010 {
		t.Errorf("in the end %d bytes are used, %d lent, %d freed", a.used.Load(), a.lent.Load(), freed)
	}
}

// Messages that many subscribers do not read are in memory once, and affect no other client.
func TestSubscribersThatDoNotRead(t *testing.T) {
	events := make(chan Event, 100)
	s, _ := startPort(t, collectEvents(events))
	const subscribers, messages, size = 50, 10, 1 << 20
	for range subscribers {
		nonReader := dial(t, s)
		_ = nonReader.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // otherwise the kernel buffers several MiB
		nonReader.expect("SUBSCRIBE c", "*3", "$9", "subscribe", "$1", "c", ":1")
	}
	k := dial(t, s)
	for range messages {
		k.send(fmt.Sprintf("*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$%d\r\n%s\r\n", size, strings.Repeat("x", size)))
		k.want(fmt.Sprint(":", subscribers))
	}
	if used := s.replies.used.Load(); used > (messages+1)*size {
		t.Errorf("%d bytes are used for %d messages of %d", used, messages, size)
	}
	select {
	case e := <-events:
		t.Errorf("a client was cut off: %s", e.Reason)
	default:
	}
}

// Without a spool and under memory pressure, a client may keep a large transaction open only while it adds to it.
func TestOpenTransactionUnderPressure(t *testing.T) {
	events := make(chan Event, 10)
	s, _ := startPort(t, func(c *Config) {
		disableReaper(c)
		collectEvents(events)(c)
		c.Settings.RequestBytes = 1 << 20
	})
	k, now := dial(t, s), monoMillis()
	k.expect("MULTI", "+OK")
	holder := s.connections()[0]
	survives := func(commands int, millis int64) bool {
		k.send(strings.Repeat(encodeCommand("INCR", strings.Repeat("n", 100)), commands))
		for range commands {
			k.want("+QUEUED")
		}
		require.Eventually(t, "the replies to be sent", func() bool { return holder.out.Pending() == 0 })
		now += millis
		s.closeStalled(now)
		return !holder.aborted.Load()
	}
	if !survives(8000, 0) || !survives(100, 0) || !survives(0, minute) {
		t.Fatal("disconnected without memory pressure")
	}
	other := dial(t, s)
	other.send(beyondGrants)
	require.Eventually(t, "memory pressure", s.requests.underPressure)
	for range 5 {
		if !survives(100, second) { // the pace of a distant client that awaits each QUEUED
			t.Fatal("disconnected while it sends its transaction")
		}
	}
	if survives(0, second) {
		t.Fatal("the idle client keeps its memory")
	}
	other.want("+OK")
	wantClosed(t, events, reasonStalled+reasonPressure)
	other.send("INFO stats\r\n")
	for other.line() != "expired_subkeys:0" {
	}
	other.want("evicted_clients:1")
}
