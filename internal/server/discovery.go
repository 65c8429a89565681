package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
)

// search looks for a router that takes this server, at all addresses at once: one that is frozen
// accepts a connection and then says nothing, and must hold up no other. The routers that have
// proved who they are get the server's hello one after the other, so the volume knows one session
// at a time, and two addresses of the same router do no harm.
type search struct {
	s    *Server
	ctx  context.Context // ends when there is a session
	stop context.CancelFunc

	busy  map[string]bool // addresses that are looked up or dialled
	news  chan found
	tasks sync.WaitGroup
}

// found is what has come of an address.
type found struct {
	address string
	hosts   []string // it is a name, and these are its addresses
	conn    net.Conn // a router that has proved who it is
	err     error
}

// nextSession returns when a session has ended, or ctx, or the volume has failed, which is the only
// error.
func (s *Server) nextSession(ctx context.Context) error {
	f := &search{s: s, busy: map[string]bool{}, news: make(chan found)}
	f.ctx, f.stop = context.WithCancel(ctx)
	defer f.tasks.Wait()
	defer f.stop()
	delay, again := s.cfg.RetryFirst, time.NewTimer(0)
	defer again.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-again.C:
			f.begin(f.lookUp, s.cfg.Routers...)
			again.Reset(jitter(delay))
			delay = min(2*delay, s.cfg.RetryMost)
		case n := <-f.news:
			delete(f.busy, n.address)
			f.begin(f.dial, n.hosts...)
			if over, err := f.take(ctx, n); over {
				return err
			}
		}
	}
}

// begin starts a task for those of the addresses that have none.
func (f *search) begin(task func(address string) found, addresses ...string) {
	for _, a := range addresses {
		if f.busy[a] {
			continue
		}
		f.busy[a] = true
		f.tasks.Go(func() {
			n := task(a)
			n.address = a
			select {
			case f.news <- n:
			case <-f.ctx.Done():
				if n.conn != nil {
					n.conn.Close()
				}
			}
		})
	}
}

// lookUp finds the addresses behind a name, each time anew: the router may have moved.
func (f *search) lookUp(address string) found {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" { // the latter is this host
		return found{hosts: []string{address}, err: err}
	}
	ctx, cancel := context.WithTimeout(f.ctx, dialTimeout)
	defer cancel()
	hosts, err := f.s.cfg.LookUp(ctx, host)
	if err != nil {
		return found{err: fmt.Errorf("the router can't be found: %w", err)}
	}
	for i := range hosts {
		hosts[i] = net.JoinHostPort(hosts[i], port)
	}
	return found{hosts: hosts}
}

func (f *search) dial(address string) found {
	conn, err := f.s.reach(f.ctx, address)
	return found{conn: conn, err: err}
}

// take has a session with a router that was found, if that wants one. The search is over after a
// session, and when the volume has failed.
func (f *search) take(ctx context.Context, n found) (over bool, err error) {
	stood := false
	if err = n.err; n.conn != nil {
		stood, err = f.s.serve(ctx, n.conn, f.stop)
	}
	if failed := (*replica.StoreError)(nil); errors.As(err, &failed) {
		return true, err
	}
	if err != nil && ctx.Err() == nil {
		f.s.lacks(err)
	}
	return stood, nil
}
