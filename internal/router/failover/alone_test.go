package failover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// startAlone starts a router with --alone --adopt.
func (s *store) startAlone(n int) *router.Router {
	cfg := s.cfg[n].Router
	cfg.Alone, cfg.Core.Adopt, cfg.Metrics = true, true, nil
	r := router.New(cfg)
	require.NoError(s.t, r.Start(s.t.Context()))
	s.t.Cleanup(r.TurnOff)
	return r
}

// awaitWrite waits until a write through a router succeeds.
func (s *store) awaitWrite(n int) {
	s.t.Helper()
	c := s.client(n)
	s.await("a write succeeds", func(ctx context.Context) error { return c.Set(ctx, "k", "v", 0).Err() })
}

// Two routers come back with their volumes after the third one has continued alone.
func TestStalePairIsFenced(t *testing.T) {
	t.Parallel()
	s := start(t)
	last := s.leader()
	s.awaitWrite(last)
	a, b := (last+1)%raftcore.Members, (last+2)%raftcore.Members
	for _, n := range []int{a, b, last} {
		s.stop(n)
	}
	s.startAlone(last)
	s.awaitWrite(last)
	for _, n := range []int{a, b} {
		s.start(n)
	}
	for _, n := range []int{a, b} {
		require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the stale router is fenced", func(context.Context) (bool, string) {
			reason := fmt.Sprint(s.routers[n].Healthy())
			return strings.Contains(reason, fmt.Sprintf("router %d has continued the store with --alone", last)), reason
		}))
	}
	c := redis.NewClient(&redis.Options{Addr: s.cfg[a].Router.Clients, MaxRetries: -1, DialerRetries: 1, DisableIdentity: true})
	defer c.Close()
	if c.Set(t.Context(), "k", "stale", 0).Err() == nil {
		t.Error("a stale router has acknowledged a write")
	}
}

// A follower is started with --alone --adopt by mistake. No server accepts it, so it does not fence the
// others.
func TestMistakenAloneFencesNoRouter(t *testing.T) {
	t.Parallel()
	s := start(t)
	lead := s.leader()
	s.awaitWrite(lead)
	mistaken := (lead + 1) % raftcore.Members
	s.await("all routers vote", func(context.Context) error {
		return errors.Join(s.routers[0].Serving(), s.routers[1].Serving(), s.routers[2].Serving())
	})
	s.stop(mistaken)
	s.startAlone(mistaken)
	c := s.client(lead)
	s.await("a timer is set", func(ctx context.Context) error { return c.Set(ctx, "timer", 1, time.Second).Err() })
	s.await("the group still serves a second later", func(ctx context.Context) error {
		if err := c.Get(ctx, "timer").Err(); !errors.Is(err, redis.Nil) {
			return fmt.Errorf("the timer runs: %v", err)
		}
		return nil
	})
}
