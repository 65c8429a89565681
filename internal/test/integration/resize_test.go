package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// requestResize waits until the router accepts a new size, and returns the number of replicas to move.
func (s *scenario) requestResize(to string) (moves int64) {
	s.Helper()
	s.until("the router accepts the resize to "+to, func(ctx context.Context) (bool, string) {
		size, err := testbed.Resize(ctx, s.client, to)
		moves = size.Left
		return err == nil, fmt.Sprint(err)
	})
	return moves
}

// resize requests a new size and waits for the rebalancing. It calls inject once a tenth of the replicas
// have moved.
func (s *scenario) resize(to string, inject func()) {
	s.Helper()
	moves := s.requestResize(to)
	require.NoError(s.T, testbed.WaitRebalanced(s.ctx, s.client, moves-moves/10, waitTimeout))
	inject()
	require.NoError(s.T, testbed.WaitRebalanced(s.ctx, s.client, 0, waitTimeout))
	s.awaitProgress()
}

// A store gains a fourth server and permanently loses another. Servers are killed during rebalancing, and
// no client gets NOSERVER.
//
//test:full
func TestServersComeAndGo(t *testing.T) {
	runScenario(t, func(s *scenario) {
		require.NoError(t, s.Grow(4))
		s.resize("4", func() {
			s.Servers[1].Kill()
			s.awaitProgress()
			s.start(1)
		})
		s.awaitInSync()
		s.Servers[2].Kill()
		s.resize("4 WITHOUT 2", s.awaitProgress)
		s.Servers[2].Dir = t.TempDir() // exclude its stale data from the final check
		if faults := fmt.Sprint(s.run.Recorder.Faults()); strings.Contains(faults, "NOSERVER") {
			t.Errorf("clients got %s", faults)
		}
	})
}

// The next leader continues a resize that its predecessor accepted.
func TestResizeOutlivesTheLeader(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		require.NoError(t, s.Grow(4))
		s.resize("4", func() {
			p := s.leader()
			p.Kill()
			s.awaitProgress()
			require.NoError(t, p.Start())
		})
	})
}

// Volumes written by the last release are resized, with a router kill in between.
func TestLastReleaseIsResized(t *testing.T) {
	old := binariesOf(lastRelease(t))
	t.Parallel()
	startStore(t, old, 1).underLoad(robustness.Scenario{}, func(s *scenario) {
		s.continueOn(1, s.Router)
		require.NoError(t, s.Grow(4))
		s.resize("4", func() {
			s.Router.Kill()
			s.startRouter()
		})
	})
}
