package failover

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Whichever router is asked, it says what the leader knows. And a store that can't lose another router is
// not well.
func TestEachRouterTellsOfTheStore(t *testing.T) {
	s := start(t)
	s.allSay(health.Good, "All copies are equal")
	away := (s.leader() + 1) % len(s.routers)
	s.stop(away)
	s.allSay(health.Needy, fmt.Sprintf("Router %d is away", away))
	s.start(away)
	s.allSay(health.Good, "All copies are equal")
}

func (s *store) allSay(level health.Level, say string) {
	s.t.Helper()
	for n, r := range s.routers {
		if r == nil {
			continue
		}
		must(s.t, testbed.Until(s.t.Context(), patience, fmt.Sprintf("router %d says %q", n, say), func(ctx context.Context) (bool, string) {
			rep := r.Report(ctx, true)
			return rep.Level == level && rep.Say == say && len(rep.Servers) == 3, fmt.Sprintf("%+v", rep.Answer)
		}))
	}
}
