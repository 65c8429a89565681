package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestEarlyCorrection: a server misses writes, and is given them when it comes back.
func TestEarlyCorrection(t *testing.T) {
	story(t)
	s := up(t)
	s.write()
	s.away(s.Kill, 1)
	s.write()
	if c, err := testbed.AskConverged(s.ctx, s.client); err != nil || c.Converged || c.Owed == 0 || c.Buffered != 0 {
		t.Errorf("while a server is owed: %+v, %v", c, err)
	}
	must(t, s.Start(s.ctx, schedule.Server(1)))
	s.converged()
	if s.counter(testbed.EarlyCorrections) == 0 {
		t.Error("no early correction was paid")
	}
	s.judge()
}

// TestLateCorrection: a server has lost a key that nobody knows it lost; the read that meets the
// loss mends it.
func TestLateCorrection(t *testing.T) {
	story(t)
	s := up(t, "--sweep=compare")
	placement := s.write()
	s.converged()
	for name, servers := range placement {
		_, key := load.Split(name)
		for _, victim := range servers { // at home, then beside
			t.Logf("server %d loses %s", victim, key)
			s.away(s.Stop, victim)
			must(t, s.Containers.Lose(s.ctx, schedule.Server(victim), 0, []string{key}))
			must(t, s.Start(s.ctx, schedule.Server(victim)))
			s.has(key, victim, "none") // the loss is seen, and left as it is
			before := s.counter(testbed.LateCorrections)
			must(t, s.client.Get(s.ctx, key).Err())
			s.has(key, victim, "live")
			if late := s.counter(testbed.LateCorrections) - before; late != 1 {
				t.Errorf("%v late corrections, want 1", late)
			}
		}
		break
	}
	s.converged()
}

// has waits until a server's copy of a key is of a kind.
func (s *store) has(key string, server int, kind string) {
	s.t.Helper()
	must(s.t, testbed.Until(s.ctx, patience, "the copy is "+kind, func(ctx context.Context) (bool, string) {
		why, err := testbed.AskWhy(ctx, s.client, key)
		for _, c := range why.Copies {
			if c.Server == server && c.Kind != nil && *c.Kind == kind && !c.Owed {
				return true, ""
			}
		}
		return false, fmt.Sprintf("%+v, %v", why, err)
	}))
}
