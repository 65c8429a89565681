package server

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Cache warm-up yields to requests. Freeing disk space does not.
func TestMaintenanceDelay(t *testing.T) {
	for _, c := range []struct {
		left     replica.Maintenance
		took     time.Duration
		requests uint64
		rest     time.Duration
	}{
		{replica.NoMaintenance, 0, idleRequests, idleInterval},
		{replica.NoMaintenance, 0, idleRequests + 1, maintenanceInterval},
		{replica.OptionalMaintenance, time.Millisecond, 1, 0},
		{replica.OptionalMaintenance, time.Millisecond, 100, time.Millisecond},
		{replica.OptionalMaintenance, time.Millisecond, 1_000_000, maxYield},
		{replica.UrgentMaintenance, time.Millisecond, 1_000_000, 0},
		{replica.UrgentMaintenance, 0, 1_000_000, minStepTime},
	} {
		if rest := maintenanceDelay(c.left, c.took, c.requests); rest != c.rest {
			t.Errorf("%+v: got delay %v", c, rest)
		}
	}
}

// idleStore counts the calls of Maintain.
type idleStore struct {
	replica.Store
	calls atomic.Int64
}

func (s *idleStore) Maintain() replica.Maintenance {
	s.calls.Add(1)
	return replica.NoMaintenance
}

func TestWakeMaintenance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s, store := New(Config{}), &idleStore{}
		s.store = store
		go s.maintenanceLoop(ctx)
		synctest.Wait()
		s.WakeMaintenance()
		synctest.Wait()
		require.Equal(t, store.calls.Load(), 2)
	})
}
