package integration

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

func TestEachServerKilledWhileWrittenTo(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for i := range s.Servers {
			s.Servers[i].Kill()
			s.awaitProgress()
			s.start(i)
			s.awaitInSync()
		}
	})
}

func TestAllServersKilledAtOnce(t *testing.T) {
	runScenario(t, func(s *scenario) {
		for _, p := range s.Servers {
			p.Kill()
		}
		s.awaitJournal("buffered", func(c client.Convergence) bool { return c.Buffered > 0 })
		s.awaitProgress()
		s.start(2, 0, 1)
		s.awaitInSync()
	})
}

// awaitJournal waits until the reply to DS CONVERGED satisfies f.
func (s *scenario) awaitJournal(what string, f func(client.Convergence) bool) {
	s.Helper()
	s.until("the journal holds: "+what, func(ctx context.Context) (bool, string) {
		c, err := testbed.QueryConverged(ctx, s.client)
		if err != nil {
			return false, err.Error()
		}
		return f(c), fmt.Sprintf("%+v", c)
	})
}

func TestAllReplicasOfAKeyDown(t *testing.T) {
	t.Parallel()
	for _, order := range [][2]int{{0, 1}, {1, 0}} {
		t.Run(fmt.Sprintf("back in order %d %d", order[0], order[1]), func(t *testing.T) {
			runScenario(t, func(s *scenario) {
				s.Servers[0].Kill()
				s.awaitProgress()
				s.Servers[1].Kill()
				s.awaitJournal("buffered", func(c client.Convergence) bool { return c.Buffered > 0 && c.Owed > 0 })
				s.awaitProgress()
				s.start(order[0])
				s.awaitProgress()
				s.start(order[1])
				s.awaitInSync()
			})
		})
	}
}

func TestRouterKilledWithTableAndBuffer(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.Servers[1].Kill()
		s.Servers[2].Kill()
		s.awaitJournal("owed and buffered", func(c client.Convergence) bool { return c.Buffered > 0 && c.Owed > 0 })
		s.awaitProgress()
		s.Router.Kill()
		s.startRouter()
		s.awaitProgress()
		s.start(2)
		s.awaitProgress()
		s.Router.Kill()
		s.start(1)
		s.startRouter()
		s.awaitInSync()
	})
}

func TestRouterAndServersKilledTogether(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.Servers[0].Kill()
		s.awaitProgress()
		s.Router.Kill()
		s.Servers[1].Kill()
		s.startRouter()
		s.awaitProgress()
		s.start(1, 0)
		s.awaitInSync()
		s.Router.Kill()
		for _, p := range s.Servers {
			p.Kill()
		}
		s.start(1, 2, 0)
		s.startRouter()
		s.awaitInSync()
		s.awaitProgress()
	})
}

func TestWholeStoreDownAndUp(t *testing.T) {
	runScenario(t, func(s *scenario) {
		require.NoError(s.T, s.Stop())
		require.NoError(s.T, s.Start(s.ctx))
		s.awaitInSync()
		s.awaitProgress()
	})
}
