package transfer

import (
	"io"
	"net"
	"testing"
	"time"
)

// deadlineConn is a connection that only records its read deadline.
type deadlineConn struct {
	net.Conn
	until time.Time
}

func (n *deadlineConn) Read([]byte) (int, error)          { return 0, io.EOF }
func (n *deadlineConn) SetReadDeadline(t time.Time) error { n.until = t; return nil }

// A connection that becomes idle must clear its earlier read deadline.
func TestIdleClearsReadDeadline(t *testing.T) {
	n := &deadlineConn{}
	s := socket{Conn: n}
	if _, _ = s.Read(nil); n.until.IsZero() {
		t.Error("no read deadline while a reply is due")
	}
	s.idle = true
	if _, _ = s.Read(nil); !n.until.IsZero() {
		t.Error("an idle connection has a read deadline")
	}
}
