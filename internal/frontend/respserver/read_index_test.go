package respserver

import (
	"context"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

// startGated starts a port whose beats come back when the test says so.
func startGated(t *testing.T, adjust func(*Config)) (*Server, chan func()) {
	beats := make(chan func(), 1)
	s, _ := startPort(t, func(c *Config) {
		c.ConfirmLeadership = func(yes func()) { beats <- yes }
		if adjust != nil {
			adjust(c)
		}
	})
	return s, beats
}

// silent fails if something arrives.
func (k *talker) silent() {
	k.t.Helper()
	_ = k.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	b, err := k.in.Peek(1)
	if e, ok := err.(net.Error); !ok || !e.Timeout() {
		k.t.Fatalf("got %q, %v; want nothing yet", b, err)
	}
	_ = k.conn.SetDeadline(time.Now().Add(20 * time.Second))
}

// tell has all caches told that a key has changed, as the driver does.
func tell(s *Server, key string) {
	s.Changed(&step.Change{Change: command.Change{Do: command.Set, Wrote: true, Existed: true, Exists: true}}, []byte(key))
	s.Deliver()
}

func TestPushWaitsBehindAnswer(t *testing.T) {
	s, beats := startGated(t, nil)
	c := dial(t, s)
	c.send("HELLO 3\r\nCLIENT TRACKING ON\r\nSET k old\r\n")
	(<-beats)()
	for c.line() != "+OK" { // of HELLO, then two more
	}
	c.want("+OK")
	c.send("GET k\r\n")
	yes := <-beats
	c.silent() // the answer is there by now
	tell(s, "k")
	c.silent()
	yes()
	c.want("$3", "old", ">2", "$10", "invalidate", "*1", "$1", "k")
}

// A command that comes while a beat is under way needs the next one.
func TestBeatFromBeforeTheCommand(t *testing.T) {
	s, beats := startGated(t, nil)
	a, b := dial(t, s), dial(t, s)
	a.send("PING\r\n")
	first := <-beats
	b.send("PING\r\n")
	b.silent()
	first()
	a.want("+PONG")
	b.silent()
	(<-beats)()
	b.want("+PONG")
}

// The cache of one client, told by way of another connection, is not told before the answer leaves.
func TestRedirectedPushWaits(t *testing.T) {
	s, beats := startGated(t, nil)
	c, d := dial(t, s), dial(t, s)
	d.send("CLIENT ID\r\n")
	(<-beats)()
	id := strings.TrimPrefix(d.line(), ":")
	d.send("SUBSCRIBE __redis__:invalidate\r\n")
	(<-beats)()
	d.want("*3", "$9", "subscribe", "$20", "__redis__:invalidate", ":1")
	c.send("CLIENT TRACKING ON REDIRECT " + id + "\r\n")
	(<-beats)()
	c.want("+OK")
	c.send("GET k\r\n")
	yes := <-beats
	c.silent()
	tell(s, "k")
	d.silent()
	yes()
	c.want("$-1")
	d.want("*3", "$7", "message")
}

func TestQuitWaits(t *testing.T) {
	s, beats := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\nQUIT\r\n")
	yes := <-beats
	c.silent()
	yes()
	c.want("+OK", "+OK")
	c.ended()
}

func TestHalfClosedWaits(t *testing.T) {
	s, beats := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\nGET k\r\n")
	_ = c.conn.(*net.TCPConn).CloseWrite()
	yes := <-beats
	c.silent()
	yes()
	c.want("+OK", "$1", "v")
	c.ended()
}

// A probe needs a beat, as a client does. A probe that times out leaves the port as it was: the late beat
// releases the replies that wait for it.
func TestLateBeatReleasesReplies(t *testing.T) {
	s, beats := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\n")
	yes := <-beats
	ctx, cancel := context.WithTimeout(t.Context(), 1100*time.Millisecond)
	defer cancel()
	if err := s.Probe(ctx); err == nil {
		t.Error("a probe was answered without a beat")
	}
	yes()
	c.want("+OK")
}

// A command that was paused is answered by what the store is when it goes on.
func TestPausedCommandNeedsALaterBeat(t *testing.T) {
	s, beats := startGated(t, nil)
	a, b, c := dial(t, s), dial(t, s), dial(t, s)
	a.send("CLIENT PAUSE 3600000 WRITE\r\n")
	(<-beats)()
	a.want("+OK")
	b.send("SET k v\r\n")
	b.silent()
	c.send("PING\r\n")
	first := <-beats // under way when the pause ends
	s.unpause(math.MaxInt64)
	b.silent()
	first()
	c.want("+PONG")
	b.silent()
	(<-beats)()
	b.want("+OK")
}

// Whoever has a key in a cache is told before the client that has changed it is answered, also if the
// push stands behind an answer that needs a later beat.
func TestWriterIsAnsweredAfterThePush(t *testing.T) {
	beats := make(chan func(), 1)
	s, e := startPort(t, func(c *Config) { c.ConfirmLeadership = func(yes func()) { beats <- yes } })
	x, y := dial(t, s), dial(t, s)
	x.send("HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\n")
	(<-beats)()
	for x.line() != "+OK" {
	}
	x.want("_")
	e.holding()
	y.send("SET k new\r\n")
	<-e.arrived
	x.send("PING\r\n")
	first := <-beats // for both
	x.send("PING\r\n")
	x.silent() // it waits for the next
	tell(s, "k")
	e.release()
	first()
	x.want("+PONG")
	y.silent()
	(<-beats)()
	x.want("+PONG", ">2", "$10", "invalidate", "*1", "$1", "k")
	y.want("+OK")
}
