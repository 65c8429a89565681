package respserver

import (
	"net"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/frontend/pubsub"
)

// A subscriber that takes nothing is cut off before its messages take much memory. Nobody waits for
// it.
func TestSubscriberThatTakesNothing(t *testing.T) {
	events := make(chan Event, 100)
	s, _ := startPort(t, func(c *Config) {
		closings(events)(c)
		c.MaxPubSubBytes = 1 << 20
	})
	deaf := dial(t, s)
	_ = deaf.conn.(*net.TCPConn).SetReadBuffer(4 << 10) // else the kernel takes several MiB
	deaf.send("SUBSCRIBE c\r\n")
	deaf.want("*3", "$9", "subscribe", "$1", "c", ":1")
	k := dial(t, s)
	text := strings.Repeat("x", 60_000)
	for got, n := ":1", 0; got == ":1"; n++ {
		if n == 1000 {
			t.Fatal("60 MB wait for a client that takes nothing")
		}
		k.send("PUBLISH c " + text + "\r\n")
		got = k.line()
	}
	wantClosed(t, events, reasonMail)
}

// TestMessageBeforeAnswer: when a publisher has its answer, the message is on its way to everybody.
// What they ask then is answered behind it, also if the publisher gets the message itself.
func TestMessageBeforeAnswer(t *testing.T) {
	s, _ := startPort(t, nil)
	publisher := dial(t, s)
	publisher.send("HELLO 3\r\nSUBSCRIBE c\r\nECHO ready\r\n")
	for publisher.line() != "ready" {
	}
	all := make([]*talker, 100)
	for i := range all {
		all[i] = dial(t, s)
		all[i].send("SUBSCRIBE c\r\n")
		all[i].want("*3", "$9", "subscribe", "$1", "c", ":1")
	}
	for range 20 {
		publisher.send("PUBLISH c x\r\n")
		for publisher.line() != ":101" {
		}
		for _, k := range all {
			k.send("PING\r\n")
		}
		for _, k := range all {
			k.want("*3", "$7", "message", "$1", "c", "$1", "x", "*2", "$4", "pong", "$0", "")
		}
	}
}

// TestMailBeforeAnswer: somebody has posted a message, and has not come to deliver it, when the client asks
// something.
func TestMailBeforeAnswer(t *testing.T) {
	s, _ := startPort(t, nil)
	k := dial(t, s)
	k.send("HELLO 3\r\nSUBSCRIBE c\r\nECHO ready\r\n")
	for k.line() != "ready" {
	}
	s.onBoard(func(b *pubsub.Broker) { b.Publish(pubsub.Channel, []byte("c"), []byte("x")) })
	k.send("PING\r\n")
	k.want(">3", "$7", "message", "$1", "c", "$1", "x", "+PONG")
}
