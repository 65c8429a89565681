package trio

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/distributedstorage/ds/internal/member"
)

const (
	// acceptPause follows a failed accept, for example without file descriptors.
	acceptPause = 50 * time.Millisecond
	// askAgain is how soon a leader that takes no clients yet is asked again.
	askAgain = 20 * time.Millisecond
)

// openFront opens the ports for clients that there are to be.
func (r *Router) openFront() (err error) {
	c := &r.cfg.Router
	for port, address := range [member.Ports]string{c.Clients, c.TLSPort} {
		if address == "" || err != nil {
			continue
		}
		if r.front[port], err = net.Listen("tcp", address); err != nil {
			err = fmt.Errorf("the port for clients can't be opened: %w; choose another --%s", err, [member.Ports]string{"clients", "tls-port"}[port])
		}
	}
	return err
}

func (r *Router) closeFront() {
	for _, l := range r.front {
		if l != nil {
			l.Close()
		}
	}
}

// accept gives take who comes, until the port is closed.
func (r *Router) accept(from net.Listener, take func(net.Conn)) {
	for {
		conn, err := from.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			time.Sleep(acceptPause)
		default:
			take(conn)
		}
	}
}

// place leads a client to the router that leads. While there is none it waits: to be refused at once
// would use up what client libraries try again.
func (r *Router) place(conn *net.TCPConn, port member.Port) {
	until := time.Now().Add(time.Duration(r.cfg.Router.Core.AwayMillis) * time.Millisecond)
	for time.Now().Before(until) {
		l, leader, changed := r.standing()
		if l != nil && l.serves.Load() {
			if l.clients[port].hand(conn) {
				return
			}
		} else if leader >= 0 && leader != r.cfg.Number {
			if to, err := r.member.Pass(leader, port, until); err == nil {
				r.pass(conn, to, leader)
				return
			}
		}
		select {
		case <-changed:
		case <-time.After(min(askAgain, time.Until(until))):
		case <-r.stop:
			conn.Close()
			return
		}
	}
	if port == member.TLS {
		refuse(tls.Server(conn, r.certs.Config()), "LOADING "+r.leaderless())
		return
	}
	refuse(conn, "LOADING "+r.leaderless())
}

// Serves implements member.Core.
func (r *Router) Serves() bool {
	l := r.current()
	return l != nil && l.serves.Load()
}

// Take implements member.Core.
func (r *Router) Take(conn net.Conn, port member.Port) {
	if l := r.current(); port == member.Report {
		r.tasks.Go(func() { l.report(conn) })
	} else if !l.clients[port].hand(conn) {
		conn.Close()
	}
}

// pass carries bytes between a client and the leader, until one of them ends it or the lead is over.
func (r *Router) pass(conn *net.TCPConn, to member.Way, leader int) {
	defer conn.Close()
	defer to.Close()
	if !r.keep(conn, to, leader) {
		return
	}
	defer r.drop(conn)
	r.tasks.Go(func() {
		_, err := io.Copy(to, conn)
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) || to.CloseWrite() != nil {
			to.Close()
		}
	})
	_, _ = io.Copy(conn, to)
}

const (
	// lastAnswers is how long the answers of a leader may be on their way when the lead is over.
	lastAnswers = 200 * time.Millisecond
	// stopAnswers is how long clients have for theirs when this router stops.
	stopAnswers = 5 * time.Second
)

// passed is a client's connection, with that to the leader.
type passed struct {
	conn   *net.TCPConn
	to     member.Way
	leader int
}

// finish passes on no more commands, and answers for so long: a client that tries again what was done and not
// answered does it twice.
func (p *passed) finish(patience time.Duration) {
	until := time.Now().Add(patience)
	_ = p.to.SetDeadline(until)
	_ = p.conn.SetWriteDeadline(until)
	_ = p.conn.SetReadDeadline(time.Unix(1, 0))
}

func (r *Router) keep(conn *net.TCPConn, to member.Way, leader int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.leader != leader || r.mu.closing {
		return false
	}
	r.mu.passed[conn] = passed{conn, to, leader}
	r.passing.Add(1)
	return true
}

func (r *Router) drop(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.mu.passed, conn)
	r.passing.Done()
}

// unpassLocked ends the connections that go to another one than the leader.
func (r *Router) unpassLocked(leader int, patience time.Duration) {
	for _, p := range r.mu.passed {
		if p.leader != leader {
			p.finish(patience)
		}
	}
}
