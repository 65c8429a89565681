package failover

import (
	"errors"
	"io"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/router/raftnode"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// The leader closes a proxied connection once the follower's kernel has the last reply, which may be megabytes
// ahead of the client. The follower then reads and drops the client's input until that reply has left. Otherwise
// a command behind QUIT would make its kernel reset the connection, and discard the replies.

const (
	// sentPoll is how often the follower checks whether the last reply has left. No event reports that.
	sentPoll = time.Second
	// dropLimit is how long a client that reads nothing may send commands without learning that nobody runs them.
	dropLimit = 10 * time.Second
)

var errNotReading = errors.New("the leader has closed the connection, and the client does not read the last replies")

// leaderInput forwards a client's input until the leader closes, and then drops it while the client reads.
type leaderInput struct {
	to     io.Writer
	output *clientOutput

	acked   int64     // bytes of output
	ackedAt time.Time // when acked last grew; zero while input is forwarded
}

func (w *leaderInput) Write(b []byte) (int, error) {
	forwards := w.ackedAt.IsZero()
	if forwards {
		if n, err := w.to.Write(b); err == nil {
			return n, nil
		}
	}
	acked := w.output.written.Load() - int64(netpoll.InspectPeer(w.output.conn).UnackedBytes)
	if forwards || acked > w.acked {
		w.acked, w.ackedAt = acked, time.Now()
	}
	if time.Since(w.ackedAt) > dropLimit {
		return 0, errNotReading
	}
	return len(b), nil
}

// endLeaderInput half-closes both TLS and TCP, because a leader that applies backpressure sees only the latter.
// An error is left to the copy of the replies, which may still have some to read.
func endLeaderInput(to raftnode.ProxyConn) {
	_ = to.CloseWrite()
	_ = netpoll.TCPConnOf(to).CloseWrite()
}

// awaitSent returns once closing a client's connection would cut off no reply.
func awaitSent(conn net.Conn, inputEnded <-chan struct{}) {
	for netpoll.InspectPeer(conn).UnsentBytes > 0 {
		_ = netpoll.TCPConnOf(conn).CloseWrite() // the client may wait for the end before it closes
		select {
		case <-inputEnded:
			return
		case <-time.After(sentPoll):
		}
	}
}
