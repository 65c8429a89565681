package stories

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

var oneKB = strings.Repeat("v", 1000)

// fieldsOfKB returns the arguments of HSET for n fields of 1 kB.
func fieldsOfKB(n int) (args []any) {
	for i := range n {
		args = append(args, i, oneKB)
	}
	return args
}

// writeKeys writes n strings or hashes of the given size, and returns their names.
func writeKeys(t *testing.T, rdb *redis.Client, kind, prefix string, n, kB int) (keys []string) {
	t.Helper()
	ctx, pipe := testContext(t), rdb.Pipeline()
	for i := range n {
		if keys = append(keys, fmt.Sprint(prefix, i)); kind == "hash" {
			pipe.HSet(ctx, keys[i], fieldsOfKB(kB))
		} else {
			pipe.Set(ctx, keys[i], strings.Repeat(oneKB, kB), 0)
		}
	}
	require.Success(t)(pipe.Exec(ctx))
	return keys
}

// Sessions of several times maxmemory come and go, and the live data stays below half of it.
//
//test:large
func TestGarbageEvictsAndRefusesNothing(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"allkeys-lru hash expired", "allkeys-lru hash overwritten", "noeviction hash expired", "noeviction string expired",
	} {
		t.Run(name, func(t *testing.T) {
			c, words := start(t), strings.Fields(name)
			rdb, ctx := rawClient(t, c), testContext(t)
			expectReply(t, rdb, "config set maxmemory 1000000 maxmemory-policy "+words[0], "OK")
			permanent := writeKeys(t, rdb, "string", "permanent:", 50, 1)
			for round := range 8 {
				sessions := writeKeys(t, rdb, words[1], fmt.Sprint("session:", round, ":"), 8, 50)
				if words[2] == "expired" {
					expireUnread(t, rdb, sessions...)
					continue
				}
				for _, key := range sessions {
					check(t, rdb.Set(ctx, key, 1, 0).Err())
				}
			}
			awaitUsedMemory(c, rdb, "only the permanent keys count", func(used int) bool { return used < 70_000 })
			expectReply(t, rdb, "exists "+strings.Join(permanent, " "), "50")
			if n := infoInt(t, ctx, rdb, "stats", "evicted_keys"); n > 0 {
				t.Errorf("%d keys were evicted", n)
			}
		})
	}
}

// A store that refuses writes accepts the one that follows a flush, even in the same pipeline.
func TestWriteWorksAtOnceAfterAFlush(t *testing.T) {
	t.Parallel()
	rdb, ctx := rawClient(t, start(t)), testContext(t)
	for _, flush := range [][]any{{"flushall"}, {"flushall", "async"}, {"flushdb"}} {
		expectReply(t, rdb, "config set maxmemory 0", "OK")
		writeKeys(t, rdb, "hash", "hash:", 4, 50)
		writeKeys(t, rdb, "string", "string:", 4, 50)
		expectReply(t, rdb, "config set maxmemory 100000", "OK")
		awaitRefusal(t, rdb)
		pipe := rdb.Pipeline()
		pipe.Do(ctx, flush...)
		pipe.Set(ctx, "k", 1, 0)
		if _, err := pipe.Exec(ctx); err != nil {
			t.Errorf("SET after %v: %v", flush, err)
		}
		expectReply(t, rdb, "set k 2", "OK")
	}
}

// awaitRefusal writes until the store replies OOM.
func awaitRefusal(t *testing.T, rdb *redis.Client) {
	t.Helper()
	for ctx := testContext(t); ; {
		err := rdb.Set(ctx, "k", 1, 0).Err()
		if redis.HasErrorPrefix(err, "OOM") {
			return
		}
		check(t, err)
	}
}

// The router learns the store's size along with a deletion, unless an earlier poll is still in flight.
func TestWriteWorksAfterADeletion(t *testing.T) {
	t.Parallel()
	rdb, ctx := rawClient(t, start(t)), testContext(t)
	for range 10 {
		expectReply(t, rdb, "config set maxmemory 0", "OK")
		keys := writeKeys(t, rdb, "string", "string:", 1, 200)
		expectReply(t, rdb, "config set maxmemory 100000", "OK")
		awaitRefusal(t, rdb)
		check(t, rdb.Del(ctx, keys...).Err())
		if rdb.Set(ctx, "k", 1, 0).Err() == nil {
			return
		}
	}
	t.Error("the store has refused the write after each deletion")
}

// A collection that keeps one member frees the space of the others without a further write.
func TestDrainedCollectionsFreeTheirSpace(t *testing.T) {
	t.Parallel()
	const n = 300
	c := start(t)
	rdb, ctx := rawClient(t, c), testContext(t)
	pipe := rdb.Pipeline()
	for i := 1; i <= n; i++ {
		pipe.RPush(ctx, "popped", oneKB)
		pipe.RPush(ctx, "trimmed", oneKB)
		pipe.Do(ctx, "xadd", "stream", i, "f", oneKB)
		pipe.Do(ctx, "zadd", "zset", i, fmt.Sprint(i, oneKB))
		pipe.HSet(ctx, "hash", i, oneKB)
		pipe.HSet(ctx, "expiring", i, oneKB)
	}
	require.Success(t)(pipe.Exec(ctx))
	awaitUsedMemory(c, rdb, "the collections count", func(used int) bool { return used > 5*n*1000 })
	for i := 1; i < n; i++ {
		pipe.LPop(ctx, "popped")
		pipe.Do(ctx, "hdel", "hash", i)
		pipe.Do(ctx, "hpexpire", "expiring", 1, "fields", 1, i)
	}
	pipe.LTrim(ctx, "trimmed", -1, -1)
	pipe.XTrimMaxLen(ctx, "stream", 1)
	pipe.Do(ctx, "zremrangebyscore", "zset", 1, n-1)
	require.Success(t)(pipe.Exec(ctx))
	awaitUsedMemory(c, rdb, "their space is free", func(used int) bool { return used < n*1000/2 })
	expectReply(t, rdb, "dbsize", "6")
}

func TestShortenedValuesFreeTheirSpace(t *testing.T) {
	t.Parallel()
	const n = 600
	c := start(t)
	rdb, ctx := rawClient(t, c), testContext(t)
	setAll := func(value string) {
		pipe := rdb.Pipeline()
		for i := range n {
			pipe.HSet(ctx, "hash", i, value)
		}
		require.Success(t)(pipe.Exec(ctx))
	}
	setAll(oneKB)
	awaitUsedMemory(c, rdb, "the hash counts", func(used int) bool { return used > n*1000 })
	setAll("x")
	awaitUsedMemory(c, rdb, "the space is free", func(used int) bool { return used < n*1000/8 })
}

// When a quarter of the data must go at once, the keys that the policy ranks last stay on every server.
func TestLargeEvictionFollowsThePolicy(t *testing.T) {
	t.Parallel()
	c := start(t)
	rdb, ctx := rawClient(t, c), testContext(t)
	keys, pipe := writeKeys(t, rdb, "string", "key:", 400, 1), rdb.Pipeline()
	for i, key := range keys {
		pipe.Expire(ctx, key, time.Duration(1+i)*time.Hour)
	}
	require.Success(t)(pipe.Exec(ctx))
	awaitUsedMemory(c, rdb, "all keys count", func(used int) bool { return used > 400_000 })
	expectReply(t, rdb, "config set maxmemory 300000 maxmemory-policy volatile-ttl", "OK")
	awaitUsedMemory(c, rdb, "the store is within its limit", func(used int) bool { return used <= 300_000 })
	expectReply(t, rdb, "exists "+strings.Join(keys[300:], " "), "100")
}

// The only server's victims are deleted when they arrive, and not after a heartbeat.
func TestOneServerEvictsWithoutPauses(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{
		NumberOfServers: 1, Duplication: embed.NoDuplication, MaxMemory: 50_000, Policy: embed.AllKeysLRU,
		Heartbeat: 2 * embedtest.Limit, AwayAfter: 4 * embedtest.Limit,
	})
	writeKeys(t, rawClient(t, c), "string", "key:", 100, 1)
	c.AwaitCount("evicted_keys", 40)
}
