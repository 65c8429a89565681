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

// Reporter is implemented by a Probe that knows the status of the whole store. Such a probe gets a status
// page.
type Reporter interface {
	// Report returns the store's status, optionally with the metrics of the last few minutes.
	Report(ctx context.Context, history bool) health.Report
}

// Server is the HTTP server of the ops port.
type Server struct {
	http         http.Server
	addr         string
	conns        atomic.Int64
	listener     net.Listener
	ended        chan struct{}
	eventStreams atomic.Int64 // open /events streams
}

const (
	// readTimeout bounds how long a client may take to send a request.
	readTimeout = 10 * time.Second
	// idleTimeout is how long a keep-alive connection may be idle.
	idleTimeout = time.Minute
	// maxConns limits connections, which could otherwise use up the file descriptors that the volume needs.
	maxConns = 100
)

// New returns a server for addr, such as ":8400". It does not listen until Start.
func New(addr string, probe Probe, metrics prometheus.Gatherer) *Server {
	s := &Server{addr: addr, ended: make(chan struct{})}
	mux := http.NewServeMux()
	serveProbes(mux, probe)
	if r, ok := probe.(Reporter); ok {
		s.serveReports(mux, r)
		problems := prometheus.NewRegistry()
		problems.MustRegister(&problemCollector{reporter: r})
		metrics = prometheus.Gatherers{metrics, problems}
	}
	mux.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	// pprof.Cmdline is omitted because the command line may contain passwords.
	mux.HandleFunc("/debug/pprof/", onLoopback(pprof.Index))
	mux.HandleFunc("/debug/pprof/profile", onLoopback(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", onLoopback(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", onLoopback(pprof.Trace))
	ctx, end := context.WithCancel(context.Background())
	s.http = http.Server{
		Handler: mux, ReadHeaderTimeout: readTimeout, IdleTimeout: idleTimeout, ConnState: s.limitConns,
		BaseContext: func(net.Listener) context.Context { return ctx },
	}
	s.http.RegisterOnShutdown(end) // open event streams would block the shutdown
	return s
}

// limitConns counts connections, and closes new ones above maxConns.
func (s *Server) limitConns(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		if s.conns.Add(1) > maxConns {
			_ = conn.Close()
		}
	case http.StateClosed:
		s.conns.Add(-1)
	}
}

// onLoopback restricts a handler to requests that arrived at a loopback address. It checks the local end of
// the connection, not the remote one: traffic through a container's published port arrives at the
// container's own address.
func onLoopback(serve http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		at, _ := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
		if at == nil || !at.IP.IsLoopback() {
			http.Error(w, "profiles are served on loopback only: connect to 127.0.0.1 from this host or container", http.StatusForbidden)
			return
		}
		serve(w, r)
	}
}

// Start listens and serves in the background. Its error is worded for the operator.
func (s *Server) Start() error {
	l, err := net.Listen("tcp", s.addr)
	if err != nil {
		return fmt.Errorf("can't listen on the ops port: %w; choose another address with --ops", err)
	}
	s.listener = l
	go func() {
		defer close(s.ended)
		_ = s.http.Serve(l) // returns at TurnOff
	}()
	return nil
}

// Addr returns the listen address, with the port that the kernel assigned.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// TurnOff stops listening, and waits for in-flight requests until ctx is done.
func (s *Server) TurnOff(ctx context.Context) {
	if s.listener == nil {
		return
	}
	if err := s.http.Shutdown(ctx); errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		_ = s.http.Close()
	}
	<-s.ended
}
