package respserver

import (
	"fmt"
	"net"
	"strings"
	"testing"
)

const second, minute = 1000, 60_000 // in the watcher's milliseconds

// set is the beginning of a SET with a value of so many bytes.
func set(key string, size int) string {
	return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n", len(key), key, size)
}

// halfSent is a client that stops in the middle of a SET of 3 MB.
func halfSent(t *testing.T, s *Server) {
	t.Helper()
	sent := set("k", 3<<20) + strings.Repeat("x", 1<<20)
	dial(t, s).send(sent)
	waitFor(t, func() bool { return s.count() == 1 && s.list()[0].received.Load() == int64(len(sent)) })
}

// A client that leaves a command unfinished has a minute, but only a second once somebody waits for
// the memory.
func TestHalfSentValuesGiveWay(t *testing.T) {
	events := make(chan Event, 10)
	s, _ := startPort(t, func(c *Config) {
		unwatched(c)
		closings(events)(c)
		c.RequestBytes = 1 << 20
	})
	halfSent(t, s)
	now := millis()
	s.closeStalled(now)
	s.closeStalled(now + minute - 1)
	if s.count() != 1 {
		t.Fatal("cut off although nobody needs the memory")
	}
	k := dial(t, s)
	k.send(set("a", 100_000) + strings.Repeat("a", 100_000) + "\r\n")
	waitFor(t, s.budget.needed)
	s.closeStalled(now + minute - 1)
	k.want("+OK")
	wantClosed(t, events, reasonStalled+reasonNeeded)

	k.conn.Close()
	waitFor(t, func() bool { return s.count() == 0 })
	<-events
	halfSent(t, s)
	s.closeStalled(now + 2*minute)
	s.closeStalled(now + 3*minute)
	wantClosed(t, events, reasonStalled)
}

// Nobody is blamed for time in which the router itself stood still.
func TestPauseOfTheRouterCountsForNobody(t *testing.T) {
	s, _ := startPort(t, unwatched)
	halfSent(t, s)
	now := millis()
	s.closeStalled(now)
	s.closeStalled(now + 2*s.cfg.watch.Milliseconds())
	if s.list()[0].cut.Load() {
		t.Error("cut off")
	}
}

// What several clients are sent counts once, here and for the core.
func TestValuesCountOnce(t *testing.T) {
	var a replyBudget
	var v values
	freed := 0
	v.init(&a, func(n int) { freed += n })
	value := make([]byte, 1000)
	for range 3 {
		v.hold(value, true)
	}
	v.hold(value[:10], true) // another one, though it begins at the same place
	if a.used.Load() != 1010 || a.lent.Load() != 1010 || freed != 2000 {
		t.Errorf("%d bytes are used, %d lent, %d freed", a.used.Load(), a.lent.Load(), freed)
	}
	v.drop(value[:10])
	for range 3 {
		v.drop(value)
	}
	if a.used.Load() != 0 || a.lent.Load() != 0 || freed != 3010 {
		t.Errorf("in the end %d bytes are used, %d lent, %d freed", a.used.Load(), a.lent.Load(), freed)
	}
}

// Messages that many subscribers do not take are in memory once, and harm nobody else.
func TestSubscribersThatTakeNothing(t *testing.T) {
	events := make(chan Event, 100)
	s, _ := startPort(t, closings(events))
	const subscribers, messages, size = 50, 10, 1 << 20
	for range subscribers {
		deaf := dial(t, s)
		_ = deaf.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // else the kernel takes several MiB
		deaf.send("SUBSCRIBE c\r\n")
		deaf.want("*3", "$9", "subscribe", "$1", "c", ":1")
	}
	k := dial(t, s)
	for range messages {
		k.send(fmt.Sprintf("*3\r\n$7\r\nPUBLISH\r\n$1\r\nc\r\n$%d\r\n%s\r\n", size, strings.Repeat("x", size)))
		k.want(fmt.Sprint(":", subscribers))
	}
	if used := s.answers.used.Load(); used > (messages+1)*size {
		t.Errorf("%d bytes are used for %d messages of %d", used, messages, size)
	}
	select {
	case e := <-events:
		t.Errorf("a client was cut off: %s", e.Reason)
	default:
	}
}
