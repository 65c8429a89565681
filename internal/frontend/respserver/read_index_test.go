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

// startGated starts a server whose ReadIndex rounds the test confirms.
func startGated(t *testing.T, adjust func(*Config)) (*Server, chan func()) {
	rounds := make(chan func(), 1)
	s, _ := startPort(t, func(c *Config) {
		c.ConfirmLeadership = func(yes func()) { rounds <- yes }
		if adjust != nil {
			adjust(c)
		}
	})
	return s, rounds
}

// wantNothing fails if any data arrives.
func (k *testClient) wantNothing() {
	k.t.Helper()
	_ = k.conn.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	b, err := k.in.Peek(1)
	if e, ok := err.(net.Error); !ok || !e.Timeout() {
		k.t.Fatalf("got %q, %v; want nothing yet", b, err)
	}
	_ = k.conn.SetDeadline(time.Now().Add(20 * time.Second))
}

// invalidate reports a key change to the tracking clients, as the router does.
func invalidate(s *Server, key string) {
	s.Changed(&step.Change{Change: command.Change{Command: command.Set, Wrote: true, Existed: true, Exists: true}}, []byte(key))
	s.Deliver()
}

func TestPushWaitsBehindReply(t *testing.T) {
	s, rounds := startGated(t, nil)
	c := dial(t, s)
	c.send("HELLO 3\r\nCLIENT TRACKING ON\r\nSET k old\r\n")
	(<-rounds)()
	for c.line() != "+OK" { // skip HELLO's reply; two more follow
	}
	c.want("+OK")
	c.send("GET k\r\n")
	yes := <-rounds
	c.wantNothing() // the reply is ready by now
	invalidate(s, "k")
	c.wantNothing()
	yes()
	c.want("$3", "old", ">2", "$10", "invalidate", "*1", "$1", "k")
}

// A command that arrives during a ReadIndex round needs the next round.
func TestReadIndexRoundMustStartAfterCommand(t *testing.T) {
	s, rounds := startGated(t, nil)
	a, b := dial(t, s), dial(t, s)
	a.send("PING\r\n")
	first := <-rounds
	b.send("PING\r\n")
	b.wantNothing()
	first()
	a.want("+PONG")
	b.wantNothing()
	(<-rounds)()
	b.want("+PONG")
}

// An invalidation that is redirected to another connection does not overtake the reply that it invalidates.
func TestRedirectedPushWaits(t *testing.T) {
	s, rounds := startGated(t, nil)
	c, d := dial(t, s), dial(t, s)
	d.send("CLIENT ID\r\n")
	(<-rounds)()
	id := strings.TrimPrefix(d.line(), ":")
	d.send("SUBSCRIBE __redis__:invalidate\r\n")
	(<-rounds)()
	d.want("*3", "$9", "subscribe", "$20", "__redis__:invalidate", ":1")
	c.send("CLIENT TRACKING ON REDIRECT " + id + "\r\n")
	(<-rounds)()
	c.want("+OK")
	c.send("GET k\r\n")
	yes := <-rounds
	c.wantNothing()
	invalidate(s, "k")
	d.wantNothing()
	yes()
	c.want("$-1")
	d.want("*3", "$7", "message")
}

func TestQuitWaits(t *testing.T) {
	s, rounds := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\nQUIT\r\n")
	yes := <-rounds
	c.wantNothing()
	yes()
	c.want("+OK", "+OK")
	c.wantEOF()
}

func TestHalfClosedWaits(t *testing.T) {
	s, rounds := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\nGET k\r\n")
	_ = c.conn.(*net.TCPConn).CloseWrite()
	yes := <-rounds
	c.wantNothing()
	yes()
	c.want("+OK", "$1", "v")
	c.wantEOF()
}

// A probe needs a ReadIndex round, as a client does. A probe's timeout does not affect the gate: the late
// round still releases the waiting replies.
func TestLateRoundReleasesReplies(t *testing.T) {
	s, rounds := startGated(t, nil)
	c := dial(t, s)
	c.send("SET k v\r\n")
	yes := <-rounds
	ctx, cancel := context.WithTimeout(t.Context(), 1100*time.Millisecond)
	defer cancel()
	if err := s.Probe(ctx); err == nil {
		t.Error("a probe got a reply without a ReadIndex round")
	}
	yes()
	c.want("+OK")
}

// A paused command needs a round that starts after it resumes.
func TestPausedCommandNeedsALaterRound(t *testing.T) {
	s, rounds := startGated(t, nil)
	a, b, c := dial(t, s), dial(t, s), dial(t, s)
	a.send("CLIENT PAUSE 3600000 WRITE\r\n")
	(<-rounds)()
	a.want("+OK")
	b.send("SET k v\r\n")
	b.wantNothing()
	c.send("PING\r\n")
	first := <-rounds // in progress when the pause ends
	s.unpause(math.MaxInt64)
	b.wantNothing()
	first()
	c.want("+PONG")
	b.wantNothing()
	(<-rounds)()
	b.want("+OK")
}

// A tracking client gets the invalidation before the writer gets its reply, even if the push is queued
// behind a reply that needs a later round.
func TestWriterReplyFollowsThePush(t *testing.T) {
	rounds := make(chan func(), 1)
	s, e := startPort(t, func(c *Config) { c.ConfirmLeadership = func(yes func()) { rounds <- yes } })
	x, y := dial(t, s), dial(t, s)
	x.send("HELLO 3\r\nCLIENT TRACKING ON\r\nGET k\r\n")
	(<-rounds)()
	for x.line() != "+OK" {
	}
	x.want("_")
	e.holdReplies()
	y.send("SET k new\r\n")
	<-e.arrived
	x.send("PING\r\n")
	first := <-rounds // for both
	x.send("PING\r\n")
	x.wantNothing() // it needs the next round
	invalidate(s, "k")
	e.release()
	first()
	x.want("+PONG")
	y.wantNothing()
	(<-rounds)()
	x.want("+PONG", ">2", "$10", "invalidate", "*1", "$1", "k")
	y.want("+OK")
}
