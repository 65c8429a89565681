package stories

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed/embedtest"
)

// jobs returns n different elements of 200 bytes.
func jobs(n int) []any {
	list := make([]any, n)
	for i := range list {
		list[i] = fmt.Sprintf("%0200d", i)
	}
	return list
}

func redisClient(t *testing.T, c *embedtest.Cluster) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: c.Addr(), MaxRetries: -1})
	t.Cleanup(func() { db.Close() })
	return db
}

// Pages count toward maxmemory, and eviction takes only as many large collections as it must.
func TestCacheOfLargeCollections(t *testing.T) {
	c := start(t)
	db, ctx := redisClient(t, c), testContext(t)
	const maxMemory, fitting = 2 << 20, 20
	check(t, db.ConfigSet(ctx, "maxmemory", fmt.Sprint(maxMemory)).Err())
	check(t, db.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Err())
	for i := range 3 * fitting {
		check(t, db.RPush(ctx, fmt.Sprint("list:", i), jobs(500)...).Err())
	}
	c.Await("the store is below its limit", func(ctx context.Context) error {
		keys, held := db.DBSize(ctx).Val(), infoInt(t, ctx, db, "memory", "used_memory")
		if held > maxMemory || keys > fitting {
			return fmt.Errorf("it holds %d bytes in %d keys", held, keys)
		}
		return nil
	})
	if keys := db.DBSize(ctx).Val(); keys < fitting*3/4 {
		t.Errorf("the store keeps %d lists, and has room for %d", keys, fitting)
	}
}

func TestQueueIsDrainedAboveMaxMemory(t *testing.T) {
	c := start(t)
	db, ctx := redisClient(t, c), testContext(t)
	queue := jobs(2000)
	check(t, db.RPush(ctx, "queue", queue...).Err())
	if size := db.MemoryUsage(ctx, "queue").Val(); size < 2000*200 || size > 2000*220 {
		t.Errorf("MEMORY USAGE is %d", size)
	}
	check(t, db.ConfigSet(ctx, "maxmemory", "50000").Err())
	c.Await("the store is above its limit", func(ctx context.Context) error {
		if err := db.Set(ctx, "k", "v", 0).Err(); err == nil || !strings.HasPrefix(err.Error(), "OOM") {
			return fmt.Errorf("SET: %v", err)
		}
		return nil
	})
	if err := db.RPush(ctx, "queue", "job").Err(); err == nil || !strings.HasPrefix(err.Error(), "OOM") {
		t.Errorf("a push above the limit: %v", err)
	}
	for len(queue) > 0 {
		popped, err := db.LPopCount(ctx, "queue", 10).Result()
		if len(popped) != 10 || popped[0] != queue[0] {
			t.Fatalf("with %d jobs left: %v", len(queue), err)
		}
		queue = queue[10:]
	}
	c.Await("a push fits again", func(ctx context.Context) error { return db.RPush(ctx, "queue", "job").Err() })
}

func TestScanByType(t *testing.T) {
	c := start(t)
	db, ctx := redisClient(t, c), testContext(t)
	for _, words := range [][]any{
		{"set", "string", 1}, {"hset", "hash", 1, 1}, {"sadd", "set", 1}, {"zadd", "zset", 1, 1}, append([]any{"rpush", "list"}, jobs(500)...),
	} {
		check(t, db.Do(ctx, words...).Err())
	}
	for _, name := range []string{"string", "list", "hash", "set", "zset"} {
		if keys, _, err := db.ScanType(ctx, 0, "", 100, name).Result(); !slices.Equal(keys, []string{name}) {
			t.Errorf("the keys of type %s are %q: %v", name, keys, err)
		}
	}
	if n := db.DBSize(ctx).Val(); n != 5 {
		t.Errorf("DBSIZE is %d", n)
	}
}
