package failover

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router/raftnode"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
)

const (
	// leaderRetryDelay is the delay before retrying a leader that does not accept clients yet.
	leaderRetryDelay = 20 * time.Millisecond
	// failoverDrain is how long a former leader's replies may still be on their way to a client.
	failoverDrain = 200 * time.Millisecond
	// stopDrain is how long proxied clients get for their replies when this router stops.
	stopDrain = 5 * time.Second
	// unmeasuredClients fit into any router. A leader that is short of memory must still accept clients.
	unmeasuredClients = 256
)

var errStopping = errors.New("the router is stopping")

// admitClient routes a new client, unless this router has run out of memory or of file descriptors for clients. A
// proxied client needs two. The leader enforces maxclients for all clients together.
func (r *Router) admitClient(conn net.Conn, port raftnode.Port) {
	heaproom.Enforce()
	remedy := "raise the limit of open files (ulimit -n)"
	switch routed := r.routing.Add(1); {
	case int(routed) > max(1, config.MaxClientsByFileLimit()/2):
	case routed > unmeasuredClients && !heaproom.HasRoom(0):
		remedy = "raise the memory limit"
	default:
		r.sentinel.Trim()
		r.tasks.Go(func() {
			defer r.routing.Add(-1)
			r.routeClient(conn, port)
		})
		return
	}
	r.routing.Add(-1)
	r.log.Warn("a client's connection was refused: "+remedy, zap.Stringer("from", conn.RemoteAddr()))
	if port == raftnode.Plaintext {
		// a new socket has buffer space, so this does not block
		_, _ = conn.Write([]byte("-ERR max number of clients reached\r\n"))
	}
	conn.Close()
}

// routeClient hands a client to the local core, or proxies it to the leader. Without a leader the client
// waits for a while: an immediate error would use up the retries of client libraries. The wait covers a silent
// leader, and then the election.
func (r *Router) routeClient(conn net.Conn, port raftnode.Port) {
	ctx, cancel := context.WithTimeout(context.Background(), r.failoverAfter()+r.awayAfter())
	defer cancel()
	err := r.withLeader(ctx, func(l *leadership) error {
		if !l.clients[port].deliver(conn) {
			return errors.New("this router's leadership has ended")
		}
		return nil
	}, func(ctx context.Context, leader int) error {
		if err := r.refuseProxy(leader); err != nil {
			return err
		}
		to, err := r.member.DialProxy(ctx, leader, port, conn)
		if err == nil {
			r.proxy(conn, to, leader)
		}
		return err
	})
	switch {
	case err == nil:
	case errors.Is(err, errStopping), r.member.View().Isolated:
		conn.Close()
	case port == raftnode.TLS:
		refuseClient(tls.Server(conn, r.certs.Config()), "LOADING "+err.Error())
	default:
		refuseClient(conn, "LOADING "+err.Error())
	}
}

func (r *Router) awayAfter() time.Duration {
	return time.Duration(r.cfg.Router.Core.AwayMillis) * time.Millisecond
}

// withLeader calls local if this router serves, or remote if another one leads, until a call succeeds or ctx
// ends. ctx must have a deadline. The error says why no leader was reached.
//
// It also gives up when the delays between its attempts add up to --away-after. A call to a silent leader and a pause
// of this router do not count toward that.
func (r *Router) withLeader(ctx context.Context, local func(*leadership) error, remote func(context.Context, int) error) (err error) {
	deadline, _ := ctx.Deadline()
	timeout, lastLeader := time.Until(deadline), -1
	for waited := leaderRetryDelay; ; waited += leaderRetryDelay {
		l, leader, changed := r.watchLeader()
		switch {
		case l != nil && l.serving.Load():
			err = local(l)
		case leader == r.cfg.Number:
			err = fmt.Errorf("router %d was elected, but is not serving yet", leader)
		case leader >= 0:
			earlier, late := err, time.Until(deadline) < timeout/2
			if err = r.callLeader(ctx, leader, changed, remote); err != nil {
				// The deadline interrupted a late retry, whose timeout would hide why the others failed.
				if late && leader == lastLeader && time.Until(deadline) <= 0 {
					return earlier
				}
				err = fmt.Errorf("router %d is the leader, but this router cannot proxy to it: %w", leader, err)
			}
		default:
			err = errors.New(r.noLeaderReason())
		}
		if err == nil {
			return nil
		}
		lastLeader = leader
		select {
		case <-changed:
		case <-time.After(leaderRetryDelay):
		case <-ctx.Done():
		case <-r.stop:
			return errStopping
		}
		if waited >= r.awayAfter() {
			return err
		}
		if time.Until(deadline) < leaderRetryDelay || ctx.Err() != nil { // another attempt could only time out
			return err
		}
	}
}

// callLeader calls remote with a context that also ends when the leader changes: a paused leader accepts
// connections and never replies.
func (r *Router) callLeader(ctx context.Context, leader int, changed <-chan struct{}, remote func(context.Context, int) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-changed:
			cancel()
		case <-ctx.Done():
		}
	}()
	return remote(ctx, leader)
}

// Serves reports whether this router leads and serves clients.
func (r *Router) Serves() bool {
	l := r.currentLeadership()
	return l != nil && l.serving.Load()
}

// AcceptsProxied implements raftnode.Core.
func (r *Router) AcceptsProxied(port raftnode.Port) bool {
	return r.Serves() && (port >= raftnode.NumClientPorts || r.ports[port].addr != nil)
}

// ServeProxied implements raftnode.Core.
func (r *Router) ServeProxied(conn net.Conn, port raftnode.Port) {
	r.sentinel.Trim()
	switch l := r.currentLeadership(); {
	case port == raftnode.Report:
		r.tasks.Go(func() { l.serveReport(conn) })
	case port == raftnode.Probe:
		r.tasks.Go(func() { l.serveProbe(conn) })
	case port == raftnode.Stopping:
		r.tasks.Go(func() { l.serveStopping(conn) })
	case port == raftnode.Indexer:
		l.core.ServeIndexer(conn)
	case !l.clients[port].deliver(conn):
		conn.Close()
	}
}

// proxy copies bytes between a client and the leader, until one of them closes or the leader changes.
func (r *Router) proxy(conn net.Conn, to raftnode.ProxyConn, leader int) {
	defer conn.Close()
	defer resetProxy(to)
	output, done := &clientOutput{conn: conn}, make(chan struct{})
	defer close(done)
	if !r.addProxied(proxied{conn, to, leader, output}) {
		return
	}
	defer r.removeProxied(conn)
	inputEnded := make(chan struct{})
	r.tasks.Go(func() {
		defer resetProxy(to)
		err := copyStream(&leaderInput{to: to, output: output}, conn)
		close(inputEnded)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			conn.Close()
			return
		}
		endLeaderInput(to)
		awaitReset(conn, done)
	})
	_ = copyStream(output, to)
	awaitReceived(output, inputEnded)
	resetProxy(to) // at once, because the leader would take a later end for a receipt: see awaitReceipts
	linger(conn, inputEnded)
}

// copyStream is io.Copy with a small buffer that is replaced by a large one only while data streams.
// Rejected: io.Copy, whose splice holds a pipe, and so two file descriptors, for each direction.
func copyStream(to io.Writer, from io.Reader) error {
	const smallBytes, largeBytes = 4 << 10, 64 << 10
	small := make([]byte, smallBytes)
	for buf := small; ; {
		n, err := from.Read(buf)
		if n > 0 {
			if _, err := to.Write(buf[:n]); err != nil {
				return err
			}
		}
		switch {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case n < smallBytes:
			buf = small
		case len(buf) == smallBytes:
			buf = make([]byte, largeBytes)
		}
	}
}

// proxied is a client's connection, with its connection to the leader.
type proxied struct {
	conn   net.Conn
	to     raftnode.ProxyConn
	leader int
	output *clientOutput
}

// drain stops forwarding commands, and forwards replies until the timeout: a client that retries a command
// whose reply it lost executes it twice.
func (p *proxied) drain(timeout time.Duration) {
	deadline := time.Now().Add(timeout)
	_ = p.to.SetDeadline(deadline)
	_ = p.conn.SetWriteDeadline(deadline)
	_ = p.conn.SetReadDeadline(time.Unix(1, 0))
}

func (r *Router) addProxied(p proxied) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.leader != p.leader || r.mu.closing {
		return false
	}
	r.mu.proxied[p.conn] = p
	r.proxying.Add(1)
	return true
}

func (r *Router) removeProxied(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.mu.proxied, conn)
	r.proxying.Done()
}

// drainProxiedLocked drains the proxied connections to every router but the given leader.
func (r *Router) drainProxiedLocked(leader int, timeout time.Duration) {
	for _, p := range r.mu.proxied {
		if p.leader != leader {
			p.drain(timeout)
		}
	}
}
