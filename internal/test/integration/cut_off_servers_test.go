package integration

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

// fiveServers is a store of three routers and five servers, in which each link of a server can be cut.
type fiveServers struct {
	*scenario
	links [3][5]*faultproxy.Proxy // [router][server]
	keys  []string                // a fifth of them have both replicas on servers 3 and 4
}

// startFiveServers starts such a store with the default timeouts, and waits until only the servers have its keys.
func startFiveServers(t *testing.T) *fiveServers {
	t.Helper()
	c := testbed.Config{Routers: 3, Servers: 5, Flags: []string{"--sweep-interval", "500ms"}}
	s := &fiveServers{scenario: defineStore(t, c), keys: numberedKeys("key", 200)}
	for n, server := range s.Servers {
		var addresses []string
		for r, router := range s.Routers {
			link, err := faultproxy.New()
			require.NoError(t, err)
			link.Upstream(router.Flag("--servers"))
			s.links[r][n], s.Proxies, addresses = link, append(s.Proxies, link), append(addresses, link.Addr())
		}
		server.SetFlag("--router", strings.Join(addresses, ","))
	}
	require.NoError(t, s.StartInSync(s.ctx))
	_, err := s.client.Pipelined(s.ctx, s.setAll(s.keys, "v"))
	require.NoError(t, err)
	require.NoError(t, testbed.WaitConverged(s.ctx, s.client, time.Now(), convergeTimeout))
	s.routersCaughtUp()
	return s
}

// cut silently drops all traffic between a router and some servers.
func (s *fiveServers) cut(router int, servers ...int) {
	for _, n := range servers {
		s.links[router][n].Both(faultproxy.Rules{Drop: true})
	}
}

// heal undoes cut. It resets the existing connections, because their streams have gaps.
func (s *fiveServers) heal(router int, servers ...int) {
	for _, n := range servers {
		s.links[router][n].Heal()
		s.links[router][n].Cut()
	}
}

func (s *fiveServers) leaderNumber() int { return slices.Index(s.Routers, s.leader()) }

// countTakeovers returns how often any router has become the leader.
func (s *scenario) countTakeovers() (count int) {
	s.Helper()
	for _, p := range s.Routers {
		s.retry("a router returns its metrics", func(ctx context.Context) error {
			metrics, err := testbed.ScrapeMetrics(ctx, p.Flag("--ops"))
			count += int(metrics["ds_takeovers_total"])
			return err
		})
	}
	return count
}

// awaitProblem waits until the status lists a problem with this headline.
func (s *fiveServers) awaitProblem(say string) {
	s.Helper()
	s.awaitReport("the status says: "+say, func(r *health.Report) bool {
		return slices.ContainsFunc(r.Problems, func(p health.Problem) bool { return p.Say == say })
	})
}

// awaitHandover waits until another router leads, and checks that it serves all keys within maxGap.
func (s *fiveServers) awaitHandover(from int) {
	s.Helper()
	began := testbed.Now()
	s.until("another router leads, and reads all keys", func(ctx context.Context) (bool, string) {
		if next := s.Leader(); next == nil || next == s.Routers[from] {
			return false, "no such leader"
		}
		err := s.client.MGet(ctx, s.keys...).Err()
		return err == nil, fmt.Sprint(err)
	})
	gap := testbed.Now() - began
	if s.Logf("all keys were read after %v", gap); gap > maxGap {
		s.Errorf("some keys were unreadable for %v", gap)
	}
	s.expectAll(s.keys, "v")
}

// expectTakeovers checks that their number stays the same for twice --failover-after. That is longer than a leader
// takes to judge its links and to hand over.
func (s *fiveServers) expectTakeovers(want int) {
	s.Helper()
	end := testbed.Now().Milliseconds() + 2*config.DefaultRouter().FailoverMillis
	require.Eventually(s.T, "the end of the observation", func() bool { return testbed.Now().Milliseconds() > end })
	if got := s.countTakeovers(); got != want {
		s.Fatalf("%d takeovers, want %d", got, want)
	}
}

// A leader that lacks two of five servers hands over once, to a follower that reaches them.
//
//test:full
func TestLeaderCutOffFromTwoServers(t *testing.T) {
	t.Parallel()
	s := startFiveServers(t)
	lead, takeovers := s.leaderNumber(), s.countTakeovers()
	// The status names one cut link for 20 s before the handover, but two links only for a second.
	s.cut(lead, 3)
	s.awaitProblem(fmt.Sprintf("Router %d is cut off from server 3", lead))
	s.cut(lead, 4)
	s.awaitHandover(lead)
	s.expectTakeovers(takeovers + 1)
	s.awaitReport("the store is healthy", func(r *health.Report) bool { return r.Level == health.Good })
}

// A leader stays while no router reaches two servers. It hands over to the first follower that does.
func TestAllRoutersCutOffFromTwoServers(t *testing.T) {
	t.Parallel()
	s := startFiveServers(t)
	lead, takeovers := s.leaderNumber(), s.countTakeovers()
	for router := range s.Routers {
		s.cut(router, 3, 4)
	}
	s.expectTakeovers(takeovers)
	s.awaitProblem("Servers 3, 4 are down")

	follower := (lead + 2) % len(s.Routers)
	s.heal(follower, 3, 4)
	s.awaitHandover(lead)
	require.Equal(t, s.leaderNumber(), follower)
	require.Equal(t, s.countTakeovers(), takeovers+1)
}
