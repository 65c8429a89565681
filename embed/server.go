package embed

import (
	"context"
	"errors"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/embed/internal/killfs"
	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server"
)

// ServerNode is an in-process server. It can be stopped and restarted any number of times, and keeps its
// data directory. Its methods are safe for concurrent use.
type ServerNode struct {
	cfg ServerConfig

	mu struct {
		sync.Mutex
		settings config.Server // after Start, with the port that the kernel assigned
		run      *server.Server
		ops      *ops.Server
		disk     *killfs.FS
	}
}

// Server returns a stopped server. Call [ServerNode.Start] to run it.
func Server(cfg ServerConfig) *ServerNode {
	s := &ServerNode{cfg: cfg}
	s.mu.settings = cfg.settings()
	return s
}

// Start opens the data directory and returns. The server connects to the router in the background, and
// retries until it succeeds. If the configuration is invalid, the error lists every invalid setting.
func (s *ServerNode) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.run != nil {
		return errors.New("embed: the server is already running")
	}
	if err := s.cfg.validate(); err != nil {
		return err
	}
	registry := prometheus.NewRegistry()
	cfg := server.Config{Server: s.mu.settings, Log: s.cfg.Log, Metrics: registry}
	cfg.MaxRetryDelay = s.cfg.RetryMost
	if s.cfg.Killable {
		s.mu.disk = killfs.New()
		cfg.FS = s.mu.disk
	}
	run := server.New(cfg)
	if err := run.Start(context.Background()); err != nil {
		return err
	}
	port, err := startOps(s.mu.settings.Ops, run, registry)
	if err != nil {
		run.TurnOff()
		return err
	}
	s.mu.run, s.mu.ops = run, port
	if port != nil {
		s.mu.settings.Ops = port.Addr()
	}
	return nil
}

// TurnOff shuts the server down gracefully and fsyncs its data. It does nothing if the server is not
// running.
func (s *ServerNode) TurnOff() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopLocked()
}

// Kill simulates kill -9: the server stops without writing anything more to its data directory. It panics if
// the server is running without [ServerConfig.Killable].
func (s *ServerNode) Kill() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.run != nil {
		if !s.cfg.Killable {
			panic("embed: ServerNode.Kill requires ServerConfig.Killable")
		}
		s.mu.run.Abandon() // first, so that it cannot acknowledge writes that the disk discards
		s.mu.disk.Kill()
	}
	s.stopLocked()
}

func (s *ServerNode) stopLocked() {
	if s.mu.run == nil {
		return
	}
	stopOps(s.mu.ops)
	s.mu.run.TurnOff()
	s.mu.run, s.mu.ops = nil, nil
}

// Wait blocks until ctx is done or the server fails, and returns the cause of the failure. A failed server
// must still be stopped with [ServerNode.TurnOff]. Wait returns nil immediately if the server is not
// running.
func (s *ServerNode) Wait(ctx context.Context) error {
	if run := s.currentServer(); run != nil {
		return run.Wait(ctx)
	}
	return nil
}

// Healthy is the liveness check. It returns nil if the server is running, its disk accepts writes and no
// router has rejected it. Otherwise the error gives the reason and the remedy.
func (s *ServerNode) Healthy() error {
	if run := s.currentServer(); run != nil {
		return run.Healthy()
	}
	return errNotRunning
}

// Ready is the readiness check. It returns nil if the server has a session with the router, and otherwise
// an error with the reason.
func (s *ServerNode) Ready() error {
	if run := s.currentServer(); run != nil {
		return run.Connected()
	}
	return errNotRunning
}

// OpsAddr returns the HTTP address for health checks and metrics, or "" if it is disabled. An automatically
// chosen port is known after the first Start.
func (s *ServerNode) OpsAddr() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.settings.Ops
}

func (s *ServerNode) currentServer() *server.Server {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.run
}
