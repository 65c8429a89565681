package failover

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Every router returns the leader's report. A store that cannot tolerate the loss of another router is
// degraded.
func TestEachRouterReportsStoreStatus(t *testing.T) {
	s := start(t)
	s.awaitAllReport(health.Good, "All replicas are in sync")
	down := (s.leader() + 1) % len(s.routers)
	s.stop(down)
	s.awaitAllReport(health.Needy, fmt.Sprintf("Router %d is down", down))
	s.start(down)
	s.awaitAllReport(health.Good, "All replicas are in sync")
}

func (s *store) awaitAllReport(level health.Level, say string) {
	s.t.Helper()
	for n, r := range s.routers {
		if r == nil {
			continue
		}
		must(s.t, testbed.Until(s.t.Context(), waitTimeout, fmt.Sprintf("router %d says %q", n, say), func(ctx context.Context) (bool, string) {
			rep := r.Report(ctx, true)
			return rep.Level == level && rep.Say == say && len(rep.Servers) == 3, fmt.Sprintf("%+v", rep.Verdict)
		}))
	}
}
