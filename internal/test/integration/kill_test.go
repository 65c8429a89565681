package integration

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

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

// A single router recovers from its own journal, which the three routers of chaos/mixed do not show.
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
