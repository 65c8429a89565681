package failover

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A router that was down replays entries whose times are old, and then leads. Its wall clock is wrong too.
func TestTTLDoesNotGrowAtFailover(t *testing.T) {
	const ttl, downtime = time.Hour, 4 * time.Second
	s := start(t)
	lead := s.leader()
	s.awaitWrite(lead)
	next := (lead + 1) % raftcore.Members
	s.stop(next)
	c := s.client(lead)
	must(t, c.Set(t.Context(), "key", "value", ttl).Err())
	set := time.Now()
	must(t, testbed.Until(t.Context(), waitTimeout, "the entry is old", func(ctx context.Context) (bool, string) {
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
