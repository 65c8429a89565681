package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestEarlyCorrection checks hinted handoff: a server receives the writes that it missed when it returns.
func TestEarlyCorrection(t *testing.T) {
	parallelDockerTest(t)
	s := up(t)
	s.runScenario(func(r *robustness.Run) {
		s.takeDown(s.Kill, 1)
		require.NoError(t, r.AwaitWrites(s.ctx, 30))
		r.StopLoad()
		require.NoError(t, testbed.Until(s.ctx, waitTimeout, "the last transactions have left the buffer", func(ctx context.Context) (bool, string) {
			c, err := testbed.QueryConverged(ctx, s.client)
			return err == nil && c.Buffered == 0, fmt.Sprint(c, err)
		}))
		// Sixty keys cover every pair of servers, and each write must be acknowledged.
		require.NoError(t, load.Fill(load.Options{Address: s.Clients, Databases: 1, ReadOnly: 60, MaxValue: 100}, r.Recorder))
		if c, err := testbed.QueryConverged(s.ctx, s.client); err != nil || c.Converged || c.Owed == 0 || c.Buffered != 0 {
			t.Errorf("with pending hints: %+v, %v", c, err)
		}
		require.NoError(t, s.Start(s.ctx, schedule.Server(1)))
		s.converged()
		if s.counter(testbed.EarlyCorrections) == 0 {
			t.Error("no early correction took place")
		}
	})
}

// TestBuffer checks that the router keeps the writes that no replica can take, also through its own crash.
func TestBuffer(t *testing.T) {
	parallelDockerTest(t)
	s := up(t)
	const key = "key"
	placement, err := robustness.QueryPlacement(s.ctx, s.Clients, map[int][]string{0: {key}})
	require.NoError(t, err)
	replicas := placement[load.Name(0, key)][:testbed.Replicas]
	for _, server := range replicas {
		s.takeDown(s.Kill, server)
	}
	require.NoError(t, s.client.Set(s.ctx, key, "value", 0).Err())
	if s.counter(testbed.Buffered) == 0 {
		t.Error("the write was not buffered")
	}
	require.NoError(t, s.Kill(s.ctx, schedule.Router))
	require.NoError(t, s.Start(s.ctx, schedule.Router))
	for _, server := range replicas {
		require.NoError(t, s.Start(s.ctx, schedule.Server(server)))
	}
	s.converged()
	for _, server := range replicas {
		s.awaitReplicaKind(key, server, "live")
	}
	require.Equal(t, s.client.Get(s.ctx, key).Val(), "value")
}

// TestLateCorrection checks read repair: a read restores a key that a server has silently lost.
func TestLateCorrection(t *testing.T) {
	parallelDockerTest(t)
	s := up(t, "--sweep=compare")
	const key = "key"
	require.NoError(t, s.client.Set(s.ctx, key, "value", 0).Err())
	s.converged()
	placement, err := robustness.QueryPlacement(s.ctx, s.Clients, map[int][]string{0: {key}})
	require.NoError(t, err)
	for _, victim := range placement[load.Name(0, key)][:testbed.Replicas] { // the primary replica, then the other
		t.Logf("server %d loses %s", victim, key)
		s.takeDown(s.Stop, victim)
		require.NoError(t, s.Containers.LoseKeys(s.ctx, schedule.Server(victim), 0, []string{key}))
		require.NoError(t, s.Start(s.ctx, schedule.Server(victim)))
		s.awaitReplicaKind(key, victim, "none") // DS WHY shows the loss without repairing it
		before := s.counter(testbed.LateCorrections)
		require.NoError(t, s.client.Get(s.ctx, key).Err())
		s.awaitReplicaKind(key, victim, "live")
		if late := s.counter(testbed.LateCorrections) - before; late != 1 {
			t.Errorf("%v late corrections, want 1", late)
		}
	}
	s.converged()
}

// awaitReplicaKind waits until a server's replica of a key has the given kind.
func (s *store) awaitReplicaKind(key string, server int, kind string) {
	s.t.Helper()
	require.NoError(s.t, testbed.Until(s.ctx, waitTimeout, "the replica is "+kind, func(ctx context.Context) (bool, string) {
		why, err := testbed.QueryWhy(ctx, s.client, key)
		for _, c := range why.Copies {
			if c.Server == server && c.Kind != nil && *c.Kind == kind && !c.Owed {
				return true, ""
			}
		}
		return false, fmt.Sprintf("%+v, %v", why, err)
	}))
}
