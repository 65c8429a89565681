package respserver

import (
	"crypto/tls"
	"net"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/require"
)

func listenLoopback(t *testing.T) net.Listener {
	t.Helper()
	l := require.Listen(t)
	return l
}

// A failed Start names the setting at fault, and leaves no port open.
func TestStartFailure(t *testing.T) {
	taken := listenLoopback(t).Addr().String()
	for flag, adjust := range map[string]func(*Config){
		"--clients":    func(c *Config) { c.Settings.Clients = taken },
		"--tls-port":   func(c *Config) { c.TLS, c.Settings.TLSPort = new(tls.Config), taken },
		"--users-file": func(c *Config) { c.Settings.UsersFile = filepath.Join(t.TempDir(), "missing") },
	} {
		cfg := testConfig(newMapEngine(), nil)
		adjust(&cfg)
		s := New(cfg)
		if err := s.Start(); err == nil || !strings.Contains(err.Error(), flag) {
			t.Errorf("the error does not name %s: %v", flag, err)
		}
		if s.listener != nil && s.listener.Close() == nil {
			t.Errorf("%s: the plaintext port was still open", flag)
		}
		s.TurnOff(t.Context())
	}
}

// stallingEngine blocks the first Attach until resume is closed.
type stallingEngine struct {
	Engine
	attached        atomic.Bool
	stalled, resume chan struct{}
}

func (e *stallingEngine) Attach(c Replies) step.ConnID {
	if !e.attached.Swap(true) {
		close(e.stalled)
		<-e.resume
	}
	return e.Engine.Attach(c)
}

// Each TLS handshake admits its client from its own goroutine. A client that is still being admitted must
// count toward maxclients.
func TestMaxClientsWithConcurrentAdmission(t *testing.T) {
	e := &stallingEngine{stalled: make(chan struct{}), resume: make(chan struct{})}
	s, _ := startPort(t, func(c *Config) { c.Settings.MaxClients, e.Engine, c.Engine = 1, c.Engine, e })
	first := dial(t, s)
	<-e.stalled
	l := listenLoopback(t)
	conn, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	second := newTestClient(t, conn)
	accepted, err := l.Accept()
	require.NoError(t, err)
	s.serveConn(accepted)
	close(e.resume)
	first.send("PING\r\n")
	first.want("+PONG")
	if n := s.connCount(); n != 1 {
		t.Fatalf("%d clients are connected, want 1", n)
	}
	second.want("-ERR max number of clients reached")
}
