package rediscompat

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// startTwoSites starts a primary with one router, and its standby. Each has the other's address.
func startTwoSites(t *testing.T, standbyRouters int) (primary, standby *archivedSite) {
	archive := t.TempDir()
	primary, standby = defineArchivedSite(t, 1, archive), defineArchivedSite(t, standbyRouters, archive)
	for site, other := range map[*archivedSite]*archivedSite{primary: standby, standby: primary} {
		for _, router := range site.Routers {
			router.Args = append(router.Args, "--other-site", other.Direct)
		}
	}
	require.NoError(t, primary.start(t).db.Set(t.Context(), "version", 0, 0).Err())
	primary.awaitStatus(t, "newest point", true)
	standby.start(t).changeRole(t, "start")
	standby.awaitStatus(t, "role: standby · lag ", true)
	return primary, standby
}

// findMaster behaves like Lettuce, which asks only the first sentinel that completes the handshake. It returns "" if
// that one names no master.
func findMaster(ctx context.Context, sentinels []string) string {
	for _, addr := range sentinels {
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: addr, MaxRetries: -1})
		defer sentinel.Close()
		if sentinel.Ping(ctx).Err() != nil { // it sends HELLO first
			continue
		}
		if master, err := sentinel.GetMasterAddrByName(ctx, "mymaster").Result(); err == nil {
			return net.JoinHostPort(master[0], master[1])
		}
		break
	}
	return ""
}

func TestClientOfTheFirstSentinelFollowsASwitchover(t *testing.T) {
	t.Parallel()
	a, b := startTwoSites(t, 3)
	expectMaster := func(at *archivedSite, want string) {
		t.Helper()
		for n := range at.sentinels {
			require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the master is "+want, func(ctx context.Context) (bool, string) {
				got := findMaster(ctx, at.sentinels[n:])
				return got == want, got
			}))
		}
	}
	for _, move := range [][2]*archivedSite{{a, b}, {b, a}} {
		from, to := move[0], move[1]
		expectMaster(to, from.Direct)
		sentinel := redis.NewSentinelClient(&redis.Options{Addr: from.sentinels[0]})
		defer sentinel.Close()
		subscription := sentinel.Subscribe(t.Context(), "+switch-master")
		defer subscription.Close()
		require.Success(t)(subscription.Receive(t.Context()))

		from.changeRole(t, "demote")
		expectMaster(from, "")
		expectMaster(to, "")
		to.changeRole(t, "promote")
		expectMaster(from, to.Direct)
		message, err := subscription.ReceiveTimeout(t.Context(), waitTimeout)
		if m, ok := message.(*redis.Message); !ok || !strings.HasSuffix(m.Payload, strings.ReplaceAll(to.Direct, ":", " ")) {
			t.Fatalf("the demoted site published %v, %v", message, err)
		}
		from.changeRole(t, "start")
		from.awaitStatus(t, "This standby follows the primary", true)
		expectMaster(from, to.Direct)
	}
}

// HAProxy takes the new primary after one check, and gives up the old one after three. The reader keeps its
// connection, and the writer opens one for each command, as PHP does.
//
//test:timing
func TestSwitchoverBehindHAProxyServesNoStaleValue(t *testing.T) {
	difftest.Need(t, "haproxy", "haproxy")
	archive := t.TempDir()
	a, b := defineArchivedSite(t, 1, archive), defineArchivedSite(t, 1, archive)
	for _, site := range []*archivedSite{a, b} {
		site.Routers[0].SetFlag("--sentinel", "off") // which would close the connections itself
	}
	require.NoError(t, a.start(t).db.Set(t.Context(), "version", 0, 0).Err())
	a.awaitStatus(t, "newest point", true)
	b.start(t).changeRole(t, "start")
	b.awaitStatus(t, "role: standby · lag ", true)
	proxy := startSitesProxy(t, a, b)
	<-time.After(3 * time.Second) // HAProxy starts with all servers up

	var newest, stale, refused atomic.Int64
	var clients sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer clients.Wait()
	defer stop()
	repeat := func(step func()) {
		clients.Go(func() {
			for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
				step()
			}
		})
	}
	repeat(func() {
		writer := redis.NewClient(&redis.Options{Addr: proxy, MaxRetries: -1})
		defer writer.Close()
		if version, err := writer.Incr(ctx, "version").Result(); err == nil {
			newest.Store(version)
		} else if strings.HasPrefix(err.Error(), "READONLY") {
			refused.Add(1)
		}
	})
	reader := redis.NewClient(&redis.Options{Addr: proxy})
	defer reader.Close()
	repeat(func() {
		least := newest.Load()
		if version, err := reader.Get(ctx, "version").Int64(); err == nil && version < least {
			stale.Add(1)
		}
	})
	a.awaitIncrements(t, "version")
	a.changeRole(t, "demote")
	b.changeRole(t, "promote")
	require.ErrorContains(t, a.db.Set(ctx, "version", 0, 0).Err(), "READONLY") // after the wait
	b.awaitIncrements(t, "version")
	if stale.Load() > 0 || refused.Load() > 0 {
		t.Errorf("%d stale reads, and %d READONLY errors", stale.Load(), refused.Load())
	}
}
