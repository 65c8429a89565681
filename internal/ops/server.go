package ops

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/distributedstorage/ds/internal/ops/health"
)

// Reporter is a Probe that knows how the whole store is. It has a page for people.
type Reporter interface {
	// Report says how the store is; if past is true, also how it was in the last minutes.
	Report(ctx context.Context, past bool) health.Report
}

// Server is the operators' port.
type Server struct {
	http   http.Server
	addr   string
	conns  atomic.Int64
	listen net.Listener
	ended  chan struct{}
	looks  atomic.Int64 // pages that are open
}

const (
	// readTimeout bounds how long a client may take to send a request.
	readTimeout = 10 * time.Second
	// idleTimeout is how long a connection is kept for the next one.
	idleTimeout = time.Minute
	// mostConns bounds the connections, which else could take the descriptors that the volume needs.
	mostConns = 100
)

// New is a server for the address, for example ":8400", that is not listening yet.
func New(addr string, probe Probe, metrics prometheus.Gatherer) *Server {
	s := &Server{addr: addr, ended: make(chan struct{})}
	mux := http.NewServeMux()
	serveProbes(mux, probe)
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	if r, ok := probe.(Reporter); ok {
		s.serveReports(mux, r)
	}
	// Without cmdline: passwords may stand on the command line.
	mux.HandleFunc("/debug/pprof/", onLoopback(pprof.Index))
	mux.HandleFunc("/debug/pprof/profile", onLoopback(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", onLoopback(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", onLoopback(pprof.Trace))
	ctx, end := context.WithCancel(context.Background())
	s.http = http.Server{
		Handler: mux, ReadHeaderTimeout: readTimeout, IdleTimeout: idleTimeout, ConnState: s.count,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	s.http.RegisterOnShutdown(end) // pages that are open would hold it up
	return s
}

// count closes new connections past the limit.
func (s *Server) count(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		if s.conns.Add(1) > mostConns {
			_ = conn.Close()
		}
	case http.StateClosed:
		s.conns.Add(-1)
	}
}

// onLoopback serves only those who reached the port at a loopback address. It looks at this end of
// the connection, not at the far one: what comes through a container's published port arrives at
// the container's own address.
func onLoopback(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if at == nil || !at.IP.IsLoopback() {
			http.Error(w, "profiles are given out on the loopback only: ask 127.0.0.1 on this host, or in this container", http.StatusForbidden)
			return
		}
		serve(w, r)
	}
}

// Start listens. An error is the operator's.
func (s *Server) Start() error {
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		return fmt.Errorf("the ops port can't be opened: %w; choose another --ops", err)
	}
	s.listen = l
	go func() {
		defer close(s.ended)
		_ = s.http.Serve(l) // ends with TurnOff
	}()
	return nil
}

// Addr is the address it listens on, with the port that the kernel gave.
func (s *Server) Addr() string { return s.listen.Addr().String() }

// TurnOff stops listening and waits for requests under way until ctx ends.
func (s *Server) TurnOff(ctx context.Context) {
	if s.listen == nil {
		return
	}
	if err := s.http.Shutdown(ctx); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		_ = s.http.Close()
	}
	<-s.ended
}
