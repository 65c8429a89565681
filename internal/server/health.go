package server

import (
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/transport/link"
)

var (
	errNotOpen   = errors.New("the volume is closed")
	errNoSession = errors.New("no session with the router yet")
	errNotInSync = errors.New("not in sync: the router is still replaying missed writes, or considers this server slow")
)

// volumeOpen reports whether the volume is open and has not failed.
func (s *Server) volumeOpen() bool {
	select {
	case <-s.failed:
		return false
	default:
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.open
}

// hasSession reports whether the server has a session with the router.
func (s *Server) hasSession() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.session
}

// Refused returns nil, or an error that prevents any session until an operator intervenes. The error names
// the remedy.
func (s *Server) Refused() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.refused
}

// Healthy implements ops.Probe. It returns nil if the volume is open and has not failed, and neither side
// has refused the session.
func (s *Server) Healthy() error {
	select {
	case <-s.failed:
		return s.failure
	default:
	}
	if err := s.opening.Err(); err != nil {
		return err
	}
	if !s.volumeOpen() {
		return errNotOpen
	}
	return s.Refused()
}

// Ready implements ops.Probe. It returns nil if the server is in sync.
func (s *Server) Ready() error {
	if err := s.Connected(); err != nil {
		return err
	}
	if !s.inSync.Load() {
		return errNotInSync
	}
	return nil
}

// Connected returns nil if the server has a session with the router, and otherwise the reason.
func (s *Server) Connected() error {
	if err := s.Healthy(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.session:
		return nil
	case s.mu.lastErr != nil:
		return fmt.Errorf("no session with the router: %w", s.mu.lastErr)
	}
	return errNoSession
}

// recordEstablished records that a session was established.
func (s *Server) recordEstablished() {
	s.mu.Lock()
	s.mu.session, s.mu.refused, s.mu.lastErr = true, nil, nil
	s.mu.Unlock()
	s.metrics.session.Set(1)
}

// recordSessionError records why a session ended or could not be established.
func (s *Server) recordSessionError(err error) {
	var refused *replica.RefusedError
	if errors.As(err, &refused) && refused.Code != wire.NotServing || errors.Is(err, link.ErrSecret) {
		s.recordRefusal(err)
	} else {
		s.recordDisconnect(err)
	}
}

// recordRefusal records an error that prevents any session until an operator intervenes.
func (s *Server) recordRefusal(err error) {
	s.mu.Lock()
	s.mu.session, s.mu.refused = false, err
	s.mu.Unlock()
	s.metrics.session.Set(0)
	s.log.Error("session refused; fix the cause to let this server join", zap.Error(err))
}

// recordDisconnect records a transient error that ended or prevented a connection.
func (s *Server) recordDisconnect(err error) {
	s.mu.Lock()
	had := s.mu.session
	s.mu.session, s.mu.lastErr = false, err
	s.mu.Unlock()
	s.metrics.session.Set(0)
	if had {
		s.log.Warn("session ended", zap.Error(err))
		return
	}
	s.log.Warn("no session yet", zap.Error(err))
}
