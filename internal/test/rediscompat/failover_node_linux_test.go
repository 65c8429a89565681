package rediscompat

import (
	"context"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestNodeRedisThroughFailover runs Debian's node-redis behind the manual's HAProxy, through a planned handover and a
// killed leader. The same process must write again after each. Every acknowledged write must be in the store, and none
// twice, because node-redis does not resend.
func TestNodeRedisThroughFailover(t *testing.T) {
	t.Parallel()
	needPackages(t, []string{"nodejs", "node-redis"})
	const list, writesPerPhase = "numbers", 300
	s := startBalancedSite(t, false)
	s.installExamples(t)
	client := s.startCounter(t, "node-redis", "env", "NODE_PATH=/usr/share/nodejs", "node", "node-redis.js", list)
	awaitWrites := func(event string) {
		now := time.Now()
		client.await(t, "it writes after the "+event, func() bool {
			return len(client.times) >= writesPerPhase && client.times[len(client.times)-writesPerPhase].After(now)
		})
		if t.Failed() {
			t.FailNow()
		}
		t.Logf("%s: %.1f s without a write", event, client.awaitWrites(t, now).Seconds())
	}
	awaitWrites("start")

	require.NoError(t, s.admin[0].Do(t.Context(), "DS", "LEAD", 1).Err())
	s.awaitLeader(t, 1)
	awaitWrites("handover")
	s.routers[1].Kill()
	awaitWrites("killed leader")
	client.stop()

	var stored []int
	require.NoError(t, testbed.Retry(t.Context(), waitTimeout, "the list is read", func(ctx context.Context) error {
		return s.admin[0].LRange(ctx, list, 0, -1).ScanSlice(&stored)
	}))
	copies := map[int]int{}
	for _, number := range stored {
		if copies[number]++; copies[number] == 2 {
			t.Errorf("write %d was applied more than once", number)
		}
	}
	for _, number := range client.values {
		if copies[number] == 0 {
			t.Errorf("the acknowledged write %d is lost", number)
		}
	}
	t.Logf("%d writes were acknowledged, and %d stored", len(client.values), len(stored))
}

// awaitLeader waits until router n says that it leads.
func (s *site) awaitLeader(t *testing.T, n int) {
	require.Eventually(t, s.routers[n].Name+" leads", func() bool {
		routers, err := s.admin[n].Do(t.Context(), "DS", "ROUTERS").Slice()
		return err == nil && routers[n].(map[any]any)["state"] == "leads"
	})
}
