package failover

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A router that was down replays entries whose times are old, and then leads. Its wall clock is wrong too.
func TestTTLDoesNotGrowAtFailover(t *testing.T) {
	t.Parallel()
	const ttl, downtime = time.Hour, 4 * time.Second
	s := start(t)
	lead := s.leader()
	s.awaitWrite(lead)
	next := (lead + 1) % raftcore.Members
	s.stop(next)
	c := s.client(lead)
	require.NoError(t, c.Set(t.Context(), "key", "value", ttl).Err())
	set := time.Now()
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the entry is old", func(ctx context.Context) (bool, string) {
		left := c.PTTL(ctx, "key").Val()
		return left > 0 && left < ttl-downtime, fmt.Sprint(left)
	}))
	s.cfg[next].Router.Wall = func() time.Time { return time.Now().Add(-time.Minute) }
	s.start(next)
	s.await("the router has the leader's time", func(context.Context) error {
		if s.routers[next].journal.Expiry.Now() == 0 {
			return fmt.Errorf("router %d has none", next)
		}
		return nil
	})
	s.await("the router follows", func(context.Context) error {
		s.handOver(lead) // after an unplanned election, its view of the others would never change
		if state := s.routers[lead].listRouters()[next].State; state != "follows" {
			return fmt.Errorf("it is %s", state)
		}
		return nil
	})
	s.routers[lead].StopLeading() // an orderly handover would write the current time to the log
	s.routers[lead].member.TransferLeadership(next)
	s.handOver(next)
	s.wantValue(next, "key", "value")
	maxTTL := ttl - time.Since(set)
	if left, err := s.client(next).PTTL(t.Context(), "key").Result(); err != nil || left > maxTTL+downtime/4 {
		t.Errorf("the TTL is %v, want at most %v: %v", left, maxTTL, err)
	}
}

// The new leader publishes one "expired" event for each key, although it has seen none of them.
func TestExpiredEventsAfterLeadershipTransfer(t *testing.T) {
	t.Parallel()
	s := start(t)
	lead := s.leader()
	s.awaitWrite(lead)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	require.NoError(t, s.client(lead).ConfigSet(ctx, "notify-keyspace-events", "Ex").Err())
	for ttl := time.Second; ; ttl *= 2 { // until the TTL outlasts the transfer
		var keys []string
		tx := s.client(lead).TxPipeline()
		tx.Set(ctx, "first", 1, ttl)
		for i := range 10 {
			text, hash := fmt.Sprint("string:", ttl, i), fmt.Sprint("hash:", ttl, i)
			tx.Set(ctx, text, 1, ttl)
			tx.HSet(ctx, hash, "field", strings.Repeat("v", 1000*i))
			tx.PExpire(ctx, hash, ttl)
			keys = append(keys, text, hash)
		}
		require.Success(t)(tx.Exec(ctx))
		lead = (lead + 1) % raftcore.Members
		s.handOver(lead)
		c := s.client(lead)
		events := c.Subscribe(ctx, "__keyevent@0__:expired")
		defer events.Close()
		require.Success(t)(events.Receive(ctx))
		left, err := c.Exists(ctx, "first").Result()
		if require.NoError(t, err); left == 1 {
			wantOneEventEach(ctx, t, c, events, keys)
			return
		}
	}
}

// wantOneEventEach awaits the keys' "expired" events. It lets one more key expire, so that a repeated event
// can arrive.
func wantOneEventEach(ctx context.Context, t *testing.T, c *redis.Client, events *redis.PubSub, keys []string) {
	t.Helper()
	counts := map[string]int{}
	await := func(key string) {
		for counts[key] == 0 {
			m, err := events.ReceiveMessage(ctx)
			if err != nil {
				t.Fatalf("%s has had no event: %v", key, err)
			}
			if counts[m.Payload]++; counts[m.Payload] > 1 {
				t.Errorf("%s has had %d events", m.Payload, counts[m.Payload])
			}
		}
	}
	for _, key := range keys {
		await(key)
	}
	require.NoError(t, c.Set(ctx, "last", 1, time.Millisecond).Err())
	await("last")
}
