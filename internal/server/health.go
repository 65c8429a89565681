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
	errBehind    = errors.New("not in sync: the router still sends it what it missed, or finds it slow")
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

// Refused is nil, or why there can be no session until somebody changes something, with what to do.
func (s *Server) Refused() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.refused
}

// Healthy implements ops.Probe: the volume is open and takes writes, and nobody refuses it.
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

// Ready implements ops.Probe: the server is in sync.
func (s *Server) Ready() error {
	if err := s.Connected(); err != nil {
		return err
	}
	if !s.synced.Load() {
		return errBehind
	}
	return nil
}

// Connected is nil when there is a session with the router, else the reason.
func (s *Server) Connected() error {
	if err := s.Healthy(); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.session:
		return nil
	case s.mu.trouble != nil:
		return fmt.Errorf("no session with the router: %w", s.mu.trouble)
	}
	return errNoSession
}

// stands notes that a session came about.
func (s *Server) stands() {
	s.mu.Lock()
	s.mu.session, s.mu.refused, s.mu.trouble = true, nil, nil
	s.mu.Unlock()
	s.metrics.session.Set(1)
}

// lacks notes why there is no session, or none any more.
func (s *Server) lacks(err error) {
	var refused *replica.Refused
	if errors.As(err, &refused) && refused.Code != wire.NotServing || errors.Is(err, link.ErrSecret) {
		s.refuse(err)
	} else {
		s.ends(err)
	}
}

// refuse notes that there can be no session until somebody changes something.
func (s *Server) refuse(err error) {
	s.mu.Lock()
	s.mu.session, s.mu.refused = false, err
	s.mu.Unlock()
	s.metrics.session.Set(0)
	s.log.Error("no session until this is mended", zap.Error(err))
}

// ends notes how a link ended, or that none came about.
func (s *Server) ends(err error) {
	s.mu.Lock()
	had := s.mu.session
	s.mu.session, s.mu.trouble = false, err
	s.mu.Unlock()
	s.metrics.session.Set(0)
	if had {
		s.log.Warn("session ended", zap.Error(err))
		return
	}
	s.log.Warn("no session yet", zap.Error(err))
}
