package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

func TestPartition(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for i, l := range s.Links {
			l.Both(faultproxy.Rules{Hold: true})
			s.awaitState(i, "away")
			s.awaitProgress()
			l.Heal()
			s.awaitInSync()
		}
	})
}

func TestOneWayLoss(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.Links[0].Up(faultproxy.Rules{Drop: true}) // drops traffic to the router
		s.awaitState(0, "away")
		s.awaitProgress()
		s.healLinks(0)
		mark := s.Servers[1].LogPosition()
		s.Links[1].Down(faultproxy.Rules{Drop: true}) // drops traffic to the server
		s.awaitLogAfter(s.Servers[1], mark, "session ended")
		s.awaitProgress()
		s.healLinks(1)
	})
}

// healLinks clears the rules of links that dropped data, and resets their connections, whose streams now
// have gaps.
func (s *scenario) healLinks(links ...int) {
	s.Helper()
	for _, i := range links {
		s.Links[i].Heal()
		s.Links[i].Cut()
	}
	s.awaitInSync()
}

func TestFlappingLink(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for range 15 {
			s.awaitReconnects(s.Links[2], 1, s.Links[2].Cut)
		}
		s.awaitProgress()
		s.awaitInSync()
	})
}

// awaitReconnects calls do, and waits until n connections have ended and n new ones are established.
func (s *scenario) awaitReconnects(l *faultproxy.Proxy, n int, do func()) {
	s.Helper()
	made, ended := l.Connections()
	do()
	s.until(fmt.Sprintf("%d connections end and %d are made", n, n), func(context.Context) (bool, string) {
		nowMade, nowEnded := l.Connections()
		return nowMade >= made+n && nowEnded >= ended+n, fmt.Sprintf("%d made, %d ended", nowMade-made, nowEnded-ended)
	})
}

func TestCloggedLinks(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for _, i := range rand.Perm(testbed.Servers) {
			s.Links[i].Both(faultproxy.Rules{Hold: true})
			s.awaitProgress()
		}
		for i := range s.Links {
			s.awaitState(i, "away")
		}
		for _, i := range rand.Perm(testbed.Servers) {
			s.Links[i].Heal()
			s.awaitProgress()
		}
		s.awaitInSync()
	})
}

func TestFramesDelayedBeyondEveryTimeout(t *testing.T) {
	runScenario(t, func(s *scenario) {
		late := faultproxy.Rules{Latency: time.Minute}
		s.Links[0].Up(late)
		s.Links[1].Down(late)
		s.awaitState(0, "away")
		s.awaitState(1, "away")
		s.awaitProgress()
		s.Servers[2].Kill()
		s.awaitProgress()
		s.start(2)
		s.Links[0].Heal() // the delayed data arrives now, on abandoned connections
		s.Links[1].Heal()
		s.awaitInSync()
	})
}

func TestHalfOpenLink(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.awaitReconnects(s.Links[0], 0, s.Links[0].Freeze) // the server reconnects while its old link is still open
		s.Servers[1].Kill()
		s.start(1)
		s.Links[2].Freeze()
		s.Servers[2].Kill() // the router sees no close
		s.start(2)
		s.awaitProgress()
		s.awaitInSync()
		for _, l := range s.Links {
			if made, _ := l.Connections(); made < 2 {
				s.Errorf("a frozen connection was not given up")
			}
		}
	})
}

func TestResetMidReply(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.awaitReconnects(s.Links[0], 5, func() { s.Links[0].Up(faultproxy.Rules{ResetAfter: 3000}) })
		s.awaitReconnects(s.Links[1], 5, func() { s.Links[1].Down(faultproxy.Rules{ResetAfter: 3000}) })
		s.awaitProgress()
		s.Links[0].Heal()
		s.Links[1].Heal()
		s.awaitInSync()
	})
}

func TestResetOfClients(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.awaitReconnects(s.ClientProxy, 30, func() { s.ClientProxy.Down(faultproxy.Rules{ResetAfter: 2000}) })
		s.awaitReconnects(s.ClientProxy, 30, func() { s.ClientProxy.Up(faultproxy.Rules{ResetAfter: 2000}) })
		s.ClientProxy.Heal()
		s.awaitProgress()
	})
}

// mangler damages one in mangleOneIn frames.
type mangler struct {
	name    string
	do      func(m *mangler, frame []byte) []byte
	wantLog string // logged by the receiver

	mu    sync.Mutex
	count int
	kept  []byte
}

const mangleOneIn = 60

func (m *mangler) frames(frame []byte) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.count++; m.count%mangleOneIn != 0 {
		if kept := m.kept; kept != nil {
			m.kept = nil
			return append(frame, kept...)
		}
		return frame
	}
	return m.do(m, frame)
}

func manglers() []*mangler {
	return []*mangler{
		{name: "lost", do: func(*mangler, []byte) []byte { return nil }, wantLog: "frame sequence is"},
		{name: "twice", do: func(_ *mangler, f []byte) []byte { return append(f, f...) }, wantLog: "frame sequence is"},
		{name: "reordered", do: func(m *mangler, f []byte) []byte { m.kept = f; return nil }, wantLog: "frame sequence is"},
		{name: "corrupted", do: func(_ *mangler, f []byte) []byte { f[len(f)-1] ^= 4; return f }, wantLog: "frame checksum does not match"},
		{name: "cut short", do: func(_ *mangler, f []byte) []byte { return f[:len(f)-1] }, wantLog: "frame checksum does not match"},
	}
}

// TestMangledFrames checks that a damaged frame in either direction closes the link and has no other
// effect.
func TestMangledFrames(t *testing.T) {
	t.Parallel()
	for n, up := range manglers() {
		down := manglers()[n]
		t.Run(up.name, func(t *testing.T) {
			runScenario(t, func(s *scenario) {
				s.awaitReconnects(s.Links[0], 4, func() { s.Links[0].Up(faultproxy.Rules{Frames: up.frames}); s.Links[0].Cut() })
				s.awaitLog(s.Router, up.wantLog)
				s.awaitReconnects(s.Links[1], 4, func() { s.Links[1].Down(faultproxy.Rules{Frames: down.frames}); s.Links[1].Cut() })
				s.awaitLog(s.Servers[1], down.wantLog)
				s.awaitProgress()
				s.healLinks(0, 1)
			})
		})
	}
}
