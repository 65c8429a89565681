package migrate_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

var clusterKeys = flag.Int("keys", 6000, "the number of keys in TestLiveCluster")

// redisCluster is a Redis Cluster whose nodes announce the addresses of proxies.
type redisCluster struct {
	t       *testing.T
	nodes   []*redisServer
	links   []*faultproxy.Proxy
	busPort string // of the first node
}

func startCluster(t *testing.T) *redisCluster {
	c := &redisCluster{t: t}
	for i := range 3 {
		c.addNode().do(0, "CLUSTER ADDSLOTSRANGE %d %d", 16384*i/3, 16384*(i+1)/3-1)
	}
	for _, n := range c.nodes {
		require.Eventually(t, "the cluster to form", func() bool { return strings.Contains(n.do(0, "CLUSTER INFO"), "cluster_state:ok") })
	}
	return c
}

func (c *redisCluster) addNode() *redisServer {
	link, bus := startProxy(c.t, ""), fmt.Sprint(testbed.FreePort().Port())
	_, announced, _ := net.SplitHostPort(link.Addr())
	n := startRedis(c.t, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", "127.0.0.1",
		"--cluster-announce-port", announced, "--cluster-announce-bus-port", bus, "--repl-diskless-sync-delay", "0")
	link.Upstream(n.addr)
	n.do(0, "CLUSTER SET-CONFIG-EPOCH %d", len(c.nodes)+1)
	if len(c.nodes) == 0 {
		c.busPort = bus
	} else {
		n.do(0, "CLUSTER MEET 127.0.0.1 %s %s", c.nodes[0].port, c.busPort)
	}
	c.nodes, c.links = append(c.nodes, n), append(c.links, link)
	return n
}

// client returns a client of the first three nodes that bypasses the proxies.
func (c *redisCluster) client() *redis.ClusterClient {
	var slots []redis.ClusterSlot
	for i, n := range c.nodes[:3] {
		slots = append(slots, redis.ClusterSlot{Start: 16384 * i / 3, End: 16384*(i+1)/3 - 1, Nodes: []redis.ClusterNode{{Addr: n.addr}}})
	}
	client := redis.NewClusterClient(&redis.ClusterOptions{
		ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) { return slots, nil }, ReadTimeout: testTimeout, WriteTimeout: testTimeout,
	})
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// TestLiveCluster migrates a cluster of three primaries, 20 ms away, while a client writes up to 2,000 keys a
// second. It logs the time of each phase.
//
//	go test ./internal/datatools/migrate -run LiveCluster -v -keys 1000000 -timeout 1h
//
//test:race
func TestLiveCluster(t *testing.T) { withEachMethod(t, testLiveCluster) }

func testLiveCluster(t *testing.T, by method) {
	t.Parallel()
	c, store := startCluster(t), startStore(t, embed.RouterConfig{})
	client, value := c.client(), strings.Repeat("v", 100)
	for first := 0; first < *clusterKeys; first += 5000 {
		p := client.Pipeline()
		for i := first; i < min(first+5000, *clusterKeys); i++ {
			p.Set(t.Context(), fmt.Sprint("key:", i), fmt.Sprint(value, i), time.Duration(i%2)*24*time.Hour)
		}
		require.Success(t)(p.Exec(t.Context()))
	}
	for _, link := range c.links {
		link.Both(faultproxy.Rules{Latency: 10 * time.Millisecond})
	}
	stopWrites := startWrites(t, client)
	began := time.Now()
	lap := func(phase string) {
		t.Logf("%s: %s", phase, time.Since(began).Round(time.Millisecond))
		began = time.Now()
	}
	m := newMigration(t, c.links[1].Addr(), store.addr, by)
	if plan := m.check(); !plan.Cluster || len(plan.Nodes) != 3 || len(plan.Problems) > 0 {
		t.Fatalf("%+v", plan)
	}
	lap("check")
	m.startCopy().awaitSyncFor(time.Hour)
	lap("copy")
	var worst time.Duration
	for range 3 + *clusterKeys/50_000 {
		worst = max(worst, m.Status().Lag)
		m.awaitSync()
	}
	lap(fmt.Sprintf("follow, at most %s behind after a round", worst.Round(time.Millisecond)))
	writes := stopWrites()
	result := m.cutOver()
	lap(fmt.Sprintf("cutover, after %d batches of 20 writes", writes))
	v, err := m.Verify(t.Context())
	lap(fmt.Sprintf("verify, %d keys equal", v.Equal))
	want := fmt.Sprint(client.DBSize(t.Context()).Val())
	if err != nil || len(v.Differences) > 0 || fmt.Sprint(v.Equal) != want || result.Keys != v.Equal || store.do(0, "DBSIZE") != want {
		t.Errorf("the cluster has %s keys: %+v, %+v, %v", want, result, v, err)
	}
}

// startWrites sets, appends, deletes and renews random keys until stop is called, which returns the number
// of batches. The writes are limited, because a copy that a busy machine makes slower than they are would
// fall further behind in each round.
func startWrites(t *testing.T, client *redis.ClusterClient) (stop func() int) {
	rng := rand.New(rand.NewPCG(1, 0))
	key := func() string { return fmt.Sprint("key:", rng.IntN(*clusterKeys)) }
	maxBatches := *clusterKeys / 6 // ten seconds' worth by default
	stopCalls := repeat(t, 10*time.Millisecond, func(ctx context.Context, batch int) error {
		if batch >= maxBatches {
			return nil
		}
		p := client.Pipeline()
		for range 4 {
			p.Set(ctx, key(), batch, 0)
			p.Set(ctx, fmt.Sprint("new:", rng.IntN(*clusterKeys)), batch, 0)
			p.Append(ctx, key(), "x")
			p.Del(ctx, key())
			p.Expire(ctx, key(), 48*time.Hour)
		}
		_, err := p.Exec(ctx)
		return err
	})
	return func() int { return min(stopCalls(), maxBatches) }
}

// TestClusterChanges: a slot moves, and then the node that the copy was given is lost and replaced.
func TestClusterChanges(t *testing.T) { withEachMethod(t, testClusterChanges) }

func testClusterChanges(t *testing.T, by method) {
	t.Parallel()
	c, store := startCluster(t), startStore(t, embed.RouterConfig{})
	old, next, replica := c.nodes[0], c.nodes[1], c.addNode()
	oldID, nextID := old.do(0, "CLUSTER MYID"), next.do(0, "CLUSTER MYID")
	require.Eventually(t, "the replica to know its primary", func() bool { return replica.db(0).ClusterReplicate(t.Context(), oldID).Err() == nil })
	old.fill(0, "{b}", 10) // slot 3300
	old.fill(0, "{f}", 10) // slot 3168
	require.Eventually(t, "the replica to sync", func() bool { return replica.do(0, "DBSIZE") == "20" })
	for _, n := range c.nodes {
		require.Eventually(t, "all to know the replica", func() bool { return strings.Contains(n.do(0, "CLUSTER NODES"), "slave") })
	}
	m := newMigration(t, c.links[0].Addr(), store.addr, by).start().awaitSync()

	next.do(0, "CLUSTER SETSLOT 3300 IMPORTING %s", oldID)
	old.do(0, "CLUSTER SETSLOT 3300 MIGRATING %s", nextID)
	old.do(0, "MIGRATE 127.0.0.1 %s {b}0 0 60000", next.port)
	require.Eventually(t, "the copy to notice", func() bool { return m.Status().Phase == "reconnecting" })
	if store.do(0, "GET {b}0") != "v" {
		t.Error("a key that has moved was deleted")
	}
	for i := 1; i < 10; i++ {
		old.do(0, "MIGRATE 127.0.0.1 %s {b}%d 0 60000", next.port, i)
	}
	for _, n := range []*redisServer{next, old, c.nodes[2]} {
		n.do(0, "CLUSTER SETSLOT 3300 NODE %s", nextID)
	}
	next.do(0, "SET {b}1 moved")
	m.awaitSync()

	require.Eventually(t, "the replica to see the move", func() bool {
		return replica.do(0, "DBSIZE") == "10" && strings.Contains(replica.do(0, "CLUSTER NODES"), "0-3299")
	})
	old.kill()
	replica.do(0, "CLUSTER FAILOVER TAKEOVER")
	require.Eventually(t, "the failover", func() bool { return replica.db(0).Del(t.Context(), "{f}1").Err() == nil })
	if r := m.cutOver(); r.Keys != 19 || store.do(0, "MGET {b}0 {b}1 {f}0 {f}1") != "[v moved v <nil>]" {
		t.Errorf("%+v", r)
	}
}
