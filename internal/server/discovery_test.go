package server

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
)

// searching runs a server that knows several routers until the test's end.
func searching(t *testing.T, cfg Config) *Server {
	cfg.Number, cfg.RetryFirst, cfg.RetryMost = 1, time.Millisecond, 2*time.Millisecond
	s := New(cfg)
	s.begin(context.Background(), memstore.New())
	t.Cleanup(s.TurnOff)
	return s
}

// refuse answers the next hello as a router does that does not serve.
func (r *router) refuse() {
	r.t.Helper()
	p := r.accept()
	p.send(wire.Frame{Type: wire.Refuse, Code: wire.NotServing})
	p.closed()
}

// A session begins where the server is welcome, whatever becomes of the other addresses. When the
// router moves, so does the session.
func TestFindsTheRouterThatServes(t *testing.T) {
	frozen, first, second := newRouter(t), newRouter(t), newRouter(t) // of the frozen one only the kernel answers
	gone := newRouter(t)
	gone.listen.Close()
	var addresses []string
	for _, r := range []*router{frozen, gone, first, second} {
		addresses = append(addresses, r.listen.Addr().String())
	}
	s := searching(t, Config{Routers: addresses})
	first.refuse()
	p := second.session()
	p.send(wire.Frame{Type: wire.Heartbeat})
	await(t, "a session", s.hasSession)

	p.conn.Close()
	second.refuse()
	p = first.session()
	p.send(wire.Frame{Type: wire.Heartbeat})
	await(t, "a session with the other router", s.hasSession)
	if err := s.Connected(); err != nil {
		t.Error(err)
	}
}

// A name may stand for several addresses, and for others later.
func TestFindsTheRouterBehindAName(t *testing.T) {
	r := newRouter(t)
	_, port, _ := net.SplitHostPort(r.listen.Addr().String())
	var known atomic.Bool
	s := searching(t, Config{Routers: []string{"routers:" + port}, LookUp: func(_ context.Context, host string) ([]string, error) {
		if !known.Load() {
			return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
		}
		return []string{"::1", "127.0.0.1"}, nil
	}})
	await(t, "word of the missing name", func() bool { return s.Ready() != nil && strings.Contains(s.Ready().Error(), "lookup routers") })
	known.Store(true)
	r.session().send(wire.Frame{Type: wire.Heartbeat})
	await(t, "a session", s.hasSession)
}
