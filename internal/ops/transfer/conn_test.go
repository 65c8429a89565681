package transfer

import (
	"io"
	"net"
	"testing"
	"time"
)

// noted is a connection that only knows until when it is read.
type noted struct {
	net.Conn
	until time.Time
}

func (n *noted) Read([]byte) (int, error)          { return 0, io.EOF }
func (n *noted) SetReadDeadline(t time.Time) error { n.until = t; return nil }

// TestPatience: a connection on which nothing is owed any more may be silent for longer than it was before.
func TestPatience(t *testing.T) {
	n := &noted{}
	s := socket{Conn: n}
	if _, _ = s.Read(nil); n.until.IsZero() {
		t.Error("an answer may take for ever")
	}
	s.idle = true
	if _, _ = s.Read(nil); !n.until.IsZero() {
		t.Error("silence ends the connection")
	}
}
