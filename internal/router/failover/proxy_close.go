package failover

import (
	"errors"
	"io"
	"net"
	"os"
	"time"

	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/router/raftnode"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// The leader closes a proxied connection once the follower's kernel has the last reply, which may be megabytes
// ahead of the client. The follower then reads and drops the client's input until the client has that reply. Otherwise
// a command behind QUIT would make its kernel reset the connection, and discard the replies.

const (
	// receivedPoll is how often the follower checks whether the client has the last reply. No event reports that.
	receivedPoll = time.Second
	// lingerLimit is how long the client may meanwhile read nothing. It is shorter than the leader's stall timeout,
	// because a client that was killed does not learn that its commands are dropped.
	lingerLimit = 10 * time.Second
)

var errNotReading = errors.New("the leader has closed the connection, and the client does not read the last replies")

// readProgress watches a client that has yet to read its last replies.
type readProgress struct {
	acked   int64     // bytes of output
	ackedAt time.Time // when acked last grew; zero before the first check
}

// checkStall reports whether the client has acknowledged nothing for lingerLimit.
func (p *readProgress) checkStall(output *clientOutput) bool {
	acked := output.written.Load() - int64(netpoll.InspectPeer(output.conn).UnackedBytes)
	if p.ackedAt.IsZero() || acked > p.acked {
		p.acked, p.ackedAt = acked, time.Now()
	}
	return time.Since(p.ackedAt) > lingerLimit
}

// leaderInput forwards a client's input until the leader closes, and then drops it while the client reads.
type leaderInput struct {
	to       io.Writer
	output   *clientOutput
	drops    bool
	progress readProgress
}

func (w *leaderInput) Write(b []byte) (int, error) {
	if !w.drops {
		_, err := w.to.Write(b)
		w.drops = err != nil
	}
	if w.drops && w.progress.checkStall(w.output) {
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

// awaitReceived returns once closing a client's connection would cut off no reply that the client is going to read.
func awaitReceived(output *clientOutput, inputEnded <-chan struct{}) {
	var progress readProgress
	for {
		peer := netpoll.InspectPeer(output.conn)
		if peer.UnackedBytes == 0 || peer.Reset || progress.checkStall(output) {
			return
		}
		_ = netpoll.TCPConnOf(output.conn).CloseWrite() // the client may wait for the end before it closes
		select {
		case <-inputEnded:
			return
		case <-time.After(receivedPoll):
		}
	}
}

// linger half-closes a client's connection, and drops its input until the client closes too, for at most
// respserver.LingerTimeout. The follower can't tell why the leader has closed, so it always does this.
func linger(conn net.Conn, inputEnded <-chan struct{}) {
	if tcp := netpoll.TCPConnOf(conn); tcp != nil {
		_ = tcp.CloseWrite()
	}
	defer time.AfterFunc(respserver.LingerTimeout, func() { conn.Close() }).Stop()
	<-inputEnded
	for err := os.ErrDeadlineExceeded; errors.Is(err, os.ErrDeadlineExceeded); { // each drain interrupts the read
		_ = conn.SetReadDeadline(time.Time{})
		err = copyStream(io.Discard, conn)
	}
}

// closeAbandonedClients closes the clients that do not read, and whose connection to the leader is gone, as after an
// eviction. The copy of their replies is blocked in a write, and can't notice that.
func (r *Router) closeAbandonedClients() {
	for _, p := range r.listProxied() {
		if o := p.output; o.writing.Load() && netpoll.WasReset(p.to) && o.abandoned.checkStall(o) {
			p.conn.Close()
		}
	}
}
