package raftnode

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/transport/link"
)

const (
	dialTimeout      = time.Second
	handshakeTimeout = 2 * time.Second
	// maxRetryDelay is the longest pause between attempts to dial or to accept.
	maxRetryDelay = 200 * time.Millisecond
	// callBackDelay is how long the router with the lower number waits for the other one to open the
	// session. Both dial, since DNS may be stale in one direction, but simultaneous sessions would replace
	// each other. It waits between two connections: a hello that has waited may be that of a process which has
	// stopped meanwhile, and would make the volume pass for an older copy of itself.
	callBackDelay = 2 * maxRetryDelay
)

// errMemberNumber means that the routers disagree on their numbers.
var errMemberNumber = errors.New("give all three the same --routers, in the same order, and each its own --member")

// dialPeer dials a member whenever there is no session with it. It also dials until the address has led to
// that member once, since proxied clients need it even if the session was dialed from the other end.
func (m *Member) dialPeer(n int) {
	verified, waited := false, false
	for delay := time.Duration(0); m.sleep(delay); delay = rand.N(maxRetryDelay) {
		awaitsCall := m.cfg.Number < n && !waited
		waited = false
		if verified && m.currentSession(n) != nil {
			continue
		}
		reached := m.dialOnce(n, !awaitsCall)
		verified = verified || reached
		if reached && awaitsCall {
			waited = m.sleep(callBackDelay)
		}
	}
}

// dialOnce reports whether the address has led to member n. If mayOpen is set and there is no session, it runs one.
func (m *Member) dialOnce(n int, mayOpen bool) (reached bool) {
	conn, err := net.DialTimeout("tcp", m.cfg.Addresses[n], dialTimeout)
	if err != nil {
		return false
	}
	m.serveConn(conn, func() error {
		s, err := m.handshakeOutbound(conn, n, mayOpen)
		if reached = err == nil; s != nil {
			return s.run(true)
		}
		return err
	})
	return reached
}

// acceptPeers accepts connections until the listener is closed. Other errors, such as a lack of file
// descriptors, are temporary.
func (m *Member) acceptPeers() {
	for {
		conn, err := m.cfg.Listener.Accept()
		switch {
		case err == nil:
			m.tasks.Go(func() { m.serveConn(conn, func() error { return m.serveInbound(conn) }) })
		case errors.Is(err, net.ErrClosed):
			return
		default:
			m.cfg.Log.Warn("cannot accept a connection from another router", zap.Error(err))
			m.sleep(maxRetryDelay)
		}
	}
}

// serveConn runs serve, and then closes the connection unless it was handed to the core. TurnOff closes it
// too.
func (m *Member) serveConn(conn net.Conn, serve func() error) {
	m.mu.Lock()
	m.mu.conns[conn] = true
	closed := m.mu.silent
	m.mu.Unlock()
	var err error
	if !closed {
		err = serve()
	}
	m.mu.Lock()
	delete(m.mu.conns, conn)
	m.mu.Unlock()
	if errors.Is(err, errHandedOff) {
		return
	}
	conn.Close()
	if errors.Is(err, link.ErrSecret) {
		m.cfg.Log.Warn("a router failed authentication: give all three routers the same --secret-file", zap.Stringer("at", conn.RemoteAddr()))
	} else if errors.Is(err, errMemberNumber) {
		m.cfg.Log.Error("a router has an unexpected member number", zap.Stringer("at", conn.RemoteAddr()), zap.Error(err))
	}
}

func (m *Member) currentSession(n int) *session {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.sessions[n]
}

// exchangeFirstFrames sends the first frame of a connection, and reads the other end's. It reads nothing
// beyond that, since a client's bytes may follow.
func exchangeFirstFrames(open net.Conn, first frame, deadline time.Time) (frame, error) {
	if err := open.SetDeadline(deadline); err != nil {
		return frame{}, err
	}
	if _, err := open.Write(first.append(nil)); err != nil {
		return frame{}, err
	}
	return readFrame(open)
}

// handshakeOutbound checks that a dialed connection leads to member n. It returns a new session, or nil if
// one exists already or mayOpen is not set.
func (m *Member) handshakeOutbound(conn net.Conn, n int, mayOpen bool) (*session, error) {
	open, err := link.Open(conn, link.Caller, m.cfg.Secret, m.cfg.Encrypt, handshakeTimeout)
	if err != nil {
		return nil, err
	}
	own := helloFrame(*m.hello.Load())
	if !mayOpen || m.currentSession(n) != nil {
		own = frame{kind: kindAttach} // names no session, so the other end just closes
	}
	first, err := exchangeFirstFrames(open, own, time.Now().Add(handshakeTimeout))
	if err != nil {
		return nil, err
	}
	h, err := m.checkHello(first)
	if err == nil && h.ID.Number() != n {
		err = fmt.Errorf("it identifies itself as router %d: %w", h.ID.Number(), errMemberNumber)
	}
	if err != nil || own.kind != kindHello {
		return nil, err
	}
	return m.newSession(conn, open, h), nil
}

// serveInbound serves an accepted connection. Its first frame selects a session, a data connection or a
// proxied client.
func (m *Member) serveInbound(conn net.Conn) error {
	open, err := link.Accept(conn, link.Called, m.cfg.Secret, handshakeTimeout)
	if err != nil {
		return err
	}
	first, err := exchangeFirstFrames(open, helloFrame(*m.hello.Load()), time.Now().Add(handshakeTimeout))
	if err != nil {
		return err
	}
	switch first.kind {
	case kindProxyRequest:
		return m.acceptProxied(open, first)
	case kindAttach:
		for n := range raftcore.Members {
			if s := m.currentSession(n); s != nil && string(first.body) == s.token {
				return s.runData(conn, open)
			}
		}
		return nil // the session has ended
	}
	h, err := m.checkHello(first)
	if err != nil {
		return err
	}
	return m.newSession(conn, open, h).run(false)
}

func (m *Member) checkHello(f frame) (raftcore.Hello, error) {
	h, err := decodeHello(f)
	if n := h.ID.Number(); err == nil && (n >= raftcore.Members || n == m.cfg.Number) {
		err = fmt.Errorf("it identifies itself as router %d: %w", n, errMemberNumber)
	}
	return h, err
}

// dialData opens the data connection of a session, and ends the session with it.
func (s *session) dialData(token []byte) {
	defer s.close()
	conn, err := net.DialTimeout("tcp", s.control.RemoteAddr().String(), handshakeTimeout)
	if err != nil {
		return
	}
	s.m.serveConn(conn, func() error {
		open, err := link.Open(conn, link.Caller, s.m.cfg.Secret, s.m.cfg.Encrypt, handshakeTimeout)
		if err == nil {
			_, err = exchangeFirstFrames(open, frame{kindAttach, token}, time.Now().Add(handshakeTimeout))
		}
		if err != nil {
			return err
		}
		return s.runData(conn, open)
	})
}
