package migrate_test

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/internal/datatools/migrate"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

func startPair(t *testing.T, settings ...string) (*redisServer, *server) {
	t.Parallel()
	return startRedis(t, settings...), startStore(t, embed.RouterConfig{})
}

func TestExpiryInTheSourceSparesRenewedKeys(t *testing.T) {
	withEachMethod(t, testExpiryInTheSourceSparesRenewedKeys)
}

func testExpiryInTheSourceSparesRenewedKeys(t *testing.T, by method) {
	source, store := startPair(t)
	source.do(0, "MSET rewritten old extended old untouched old")
	m := newMigration(t, source.addr, store.addr, by).start().awaitSync()
	store.do(0, "SET rewritten new")
	store.do(0, "EXPIREAT extended 4000000000")
	for _, key := range []string{"rewritten", "extended", "untouched"} {
		source.do(0, "PEXPIRE %s 1", key)
	}
	require.Eventually(t, "the keys to expire", func() bool { return source.do(0, "EXISTS rewritten extended untouched") == "0" })
	if m.stop(); m.awaitEnd() != nil {
		t.Fatal(m.err)
	}
	assertSame(t, map[string]string{"0 rewritten": "new 0", "0 extended": "old 4000000000"}, store.contents(1))
}

// A warning about a long value holds a round of the copy, while a client pushes to a list in each of two
// databases. A scan has read the first list by then, and must read it again. With replication the reads
// follow, so the stream must not repeat the pushes. The check precedes the cutover, which repairs lists.
func TestWritesWhileKeysAreReadArriveOnce(t *testing.T) {
	withEachMethod(t, testWritesWhileKeysAreReadArriveOnce)
}

func testWritesWhileKeysAreReadArriveOnce(t *testing.T, by method) {
	source, store := startRedis(t), startStore(t, embed.RouterConfig{MaxValue: 1000})
	ctx, clients := t.Context(), []*redis.Client{source.db(0), source.db(1)}
	push := sync.OnceFunc(func() {
		for _, db := range clients {
			if err := db.RPush(ctx, "list", "b").Err(); err != nil {
				t.Error(err)
			}
		}
	})
	m := newMigration(t, source.addr, store.addr, by, func(c *migrate.Config) {
		note := c.Note
		c.Note = func(text string) {
			if strings.Contains(text, "--max-value") {
				push()
			}
			note(text)
		}
	}).start().awaitSync()

	// The store can't run these commands of the replication stream, so both methods read the keys.
	long := strings.Repeat("v", 1001)
	tx := clients[0].TxPipeline()
	for _, db := range []int{1, 0} {
		tx.Do(ctx, "SELECT", db)
		tx.RPush(ctx, "list", "a", long)
		tx.RPop(ctx, "list")
	}
	tx.RPush(ctx, "oversized", long)
	require.Success(t)(tx.Exec(ctx))
	m.awaitNote("--max-value")
	m.awaitSync()
	for db := range clients {
		require.Equal(t, store.do(db, "LRANGE list 0 -1"), "[a b]")
	}
	m.cutOver("oversized")
}

func TestReplaceTouchesOnlyTheKeysOfTheSource(t *testing.T) {
	withEachMethod(t, testReplaceTouchesOnlyTheKeysOfTheSource)
}

func testReplaceTouchesOnlyTheKeysOfTheSource(t *testing.T, by method) {
	source, store := startPair(t)
	store.do(0, "MSET shared mine late mine private mine")
	store.do(1, "SET shared mine")
	source.do(0, "SET shared 1")
	source.do(1, "SET other 1")
	m := newMigration(t, source.addr, store.addr, by, replace).start().awaitSync()
	source.do(0, "MSET shared 2 late 2")
	source.do(1, "SET private 2")
	if r := m.cutOver(); r.Keys != 4 || r.OnlyInStore != 2 {
		t.Errorf("%+v", r)
	}
	assertSame(t, map[string]string{
		"0 shared": "2 0", "0 late": "2 0", "0 private": "mine 0", "1 shared": "mine 0", "1 other": "1 0", "1 private": "2 0",
	}, store.contents(2))
}

func TestKeysThatAppearLaterAreLeftOutAndReported(t *testing.T) {
	withEachMethod(t, testKeysThatAppearLaterAreLeftOutAndReported)
}

func testKeysThatAppearLaterAreLeftOutAndReported(t *testing.T, by method) {
	t.Parallel()
	source, store := startRedis(t, "--databases", "32"), startStore(t, embed.RouterConfig{MaxValue: 4 << 20})
	source.do(0, "MSET k production retyped 1")
	m := newMigration(t, source.addr, store.addr, by, stringsOnly).start().awaitSync()
	source.do(20, "SET k test")
	source.do(0, "DEL retyped")
	source.do(0, "SADD retyped 1")
	source.do(0, "SETRANGE passing 5000000 x")
	m.awaitNote(`"passing"`)
	source.do(0, "DEL passing")
	r := m.cutOver(`(--databases): "k" in database 20`)
	assertTexts(t, r.LeftOut.Describe(), "--databases", `of type set: "retyped"`)
	assertSame(t, map[string]string{"0 k": "production 0"}, store.contents(storeDatabases))
}

func TestLossOfTheSourceDeletesNothing(t *testing.T) {
	withEachMethod(t, testLossOfTheSourceDeletesNothing)
}

func testLossOfTheSourceDeletesNothing(t *testing.T, by method) {
	t.Parallel()
	for name, lose := range map[string]func(*redisServer){
		"flush":   func(r *redisServer) { r.do(0, "FLUSHALL") },
		"restart": func(r *redisServer) { r.kill(); r.start() },
	} {
		t.Run(name, func(t *testing.T) {
			source, store := startPair(t)
			source.fill(0, "k", 10)
			source.do(0, "EXPIREAT k0 %d", time.Now().Unix()+500)
			want := source.contents(1)
			m := newMigration(t, source.addr, store.addr, by).start().awaitSync()
			lose(source)
			require.ErrorContains(t, m.awaitEnd(), "has lost 10 of 10 keys in database 0")
			assertSame(t, want, store.contents(1))
		})
	}
}

// TestRestrictedSources: each of them is swapped and changed just before the cutover.
func TestRestrictedSources(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings, warnings []string
	}{
		"unrestricted": {},
		"read-only user": {
			strings.Fields("--user app on >pw ~* +@read +@connection"), []string{"SWAPDB cannot be detected"},
		},
		"no CLIENT": {[]string{"--rename-command", "CLIENT", ""}, []string{"CLIENT TRACKING"}},
		"as Redis 5": {
			[]string{"--rename-command", "HELLO", "", "--rename-command", "PEXPIRETIME", "", "--user", "app", "on", ">pw", "~*", "+@all"}, []string{"CLIENT TRACKING"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			source, store := startPair(t, c.settings...)
			url := "redis://" + source.addr
			if slices.Contains(c.settings, "app") {
				url = "redis://app:pw@" + source.addr
			}
			for db := range 2 {
				source.fill(db, "k", 10)
				source.do(db, "SET color %d", db)
			}
			source.do(0, "SET session 1 EX 1000")
			m := newMigration(t, "", store.addr, from(t, url))
			assertTexts(t, m.check().Warnings, c.warnings...)
			m.startCopy().awaitSync()
			source.do(0, "SWAPDB 0 1")
			source.do(0, "DEL k1")
			m.cutOver()
			v, err := m.Verify(t.Context())
			if err != nil || v.Equal != 22 || len(v.Differences) > 0 || store.do(0, "GET color") != "1" {
				t.Error(v, err)
			}
		})
	}
}

// TestIdleConnectionsAreKeptAlive: the copy waits for the store for longer than the source's timeout.
func TestIdleConnectionsAreKeptAlive(t *testing.T) {
	source, store := startPair(t, "--timeout", "2", "--hz", "100")
	link, storeLink := startProxy(t, source.addr), startProxy(t, store.addr)
	m := newMigration(t, link.Addr(), storeLink.Addr()).start().awaitSync()
	made, _ := link.Connections()
	storeLink.Both(faultproxy.Rules{Hold: true})
	source.do(0, "SET k v")
	require.Eventually(t, "the lag to pass the timeout", func() bool { return m.Status().Lag > 3500*time.Millisecond })
	storeLink.Heal()
	m.awaitSync()
	if now, _ := link.Connections(); now != made || store.do(0, "GET k") != "v" {
		t.Errorf("%d connections were made again", now-made)
	}
}

func TestStaleReplicaCannotBeCutOver(t *testing.T) {
	primary, store := startPair(t, "--repl-diskless-sync-delay", "0")
	replica := startRedis(t, "--replicaof", "127.0.0.1", primary.port)
	require.Eventually(t, "the replica", func() bool { return strings.Contains(replica.do(0, "INFO replication"), "link_status:up") })
	m := newMigration(t, replica.addr, store.addr, func(c *migrate.Config) { c.Timeout = 3 * time.Second })
	assertTexts(t, m.check().Warnings, "is a replica")
	m.startCopy().awaitSync()
	primary.kill()
	m.awaitNote("has lost its primary")
	m.stop()
	require.ErrorContains(t, m.awaitEnd(), "the cutover failed")
}

func TestBusyDistantSourceEndsAtTheTimeout(t *testing.T) {
	source, store := startPair(t)
	link := startProxy(t, source.addr)
	link.Both(faultproxy.Rules{Latency: 10 * time.Millisecond})
	m := newMigration(t, link.Addr(), store.addr, func(c *migrate.Config) { c.Timeout = 3 * time.Second })
	m.RestoreQuietPeriod()
	m.start()
	client := source.db(0)
	repeat(t, 2*time.Millisecond, func(ctx context.Context, _ int) error { return client.Incr(ctx, "counter").Err() })
	require.Eventually(t, "a write to arrive", func() bool { return store.do(0, "EXISTS counter") == "1" })
	m.awaitSync().cutOver("clients still write to the source")
}

//test:race
func TestStopDuringTheFirstScan(t *testing.T) {
	source, store := startPair(t)
	link := startProxy(t, source.addr)
	m := newMigration(t, link.Addr(), store.addr)
	m.check()
	link.Both(faultproxy.Rules{Hold: true})
	if m.startCopy().stop(); !errors.Is(m.awaitEnd(), migrate.ErrStoppedEarly) {
		t.Error(m.err)
	}
}

func TestLossesInTheStoreAreReported(t *testing.T) {
	source, store := startPair(t)
	source.fill(0, "k", 100)
	m := newMigration(t, source.addr, store.addr).start().awaitSync()
	store.do(0, "CONFIG SET maxmemory 100 maxmemory-policy allkeys-random")
	require.Eventually(t, "an eviction", func() bool { return !strings.Contains(store.do(0, "INFO stats"), "evicted_keys:0") })
	store.do(0, "FLUSHDB")
	m.cutOver("has evicted", "has flushed the store")
}

// TestFromAnotherStore also has binary names, values that fill several batches, and a clock an hour ahead.
func TestFromAnotherStore(t *testing.T) {
	t.Parallel()
	source := startStore(t, embed.RouterConfig{WallClock: func() time.Time { return time.Now().Add(time.Hour) }})
	store := startStore(t, embed.RouterConfig{NumberOfServers: 2})
	for i, key := range []string{"", "a b\r\n\x00\xff", strings.Repeat("k", 60_000), "large"} {
		require.NoError(t, source.db(0).Set(t.Context(), key, strings.Repeat("v", i<<20), 0).Err())
	}
	source.do(1, "SET session 1 EX 1000")
	m := newMigration(t, source.addr, testbed.FreePort().String()+","+store.addr).start().awaitSync()
	source.do(0, "APPEND large x")
	m.cutOver()
	assertSame(t, source.contents(1), store.contents(1))
	if ttl, _ := strconv.Atoi(store.do(1, "TTL session")); ttl < 800 || ttl > 1001 {
		t.Errorf("a TTL of 1000 s has become %d s", ttl)
	}
}

// TestDeletionDuringAnInterruptedFirstScan: the source has not restarted, so an emptied database is no loss.
func TestDeletionDuringAnInterruptedFirstScan(t *testing.T) {
	source, store := startPair(t)
	source.do(0, "SET lock 1")
	source.do(1, "SETRANGE large 200000 x")
	link := startProxy(t, source.addr)
	m := newMigration(t, link.Addr(), store.addr)
	m.check()
	link.Down(faultproxy.Rules{ResetAfter: 100_000})
	m.startCopy().awaitNote("reconnecting")
	source.do(0, "DEL lock")
	link.Heal()
	m.awaitSync().cutOver()
	assertSame(t, source.contents(2), store.contents(2))
}
