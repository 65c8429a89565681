package stories

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// grow adds a server, and waits until it has its part of the copies.
func grow(t *testing.T, c *embedtest.Cluster, db *redis.Client) {
	t.Helper()
	check(t, db.Do(limit(t), "DS", "RESIZE", 4).Err())
	c.StartServer(3)
	check(t, testbed.Moved(t.Context(), db, 0, 5*embedtest.Limit))
	c.AwaitConverged()
}

// A store that is nearly at its limit gets another server. Then its router loses its volume. Servers remember
// where the copies are, so it finds them, also on servers that it was not told of.
func TestResizedStoreIsAdopted(t *testing.T) {
	c := start(t)
	pairs := write(t, c, "value")
	growNearTheLimit(t, c)
	c.StopRouter()
	c.WipeRouter()
	c.Adopt()
	c.StartRouter()
	c.AwaitCount("adopted", 1)
	c.AwaitConverged()
	for _, p := range pairs {
		c.AssertReads(p)
	}
	c.StopServer(3) // it has copies: those keys are read from the others
	for _, p := range pairs {
		c.AssertReads(p)
	}
}

// A server that is being filled has less than its part, and one that gives copies up has more. The store is
// not taken to be fuller for that: nothing is evicted.
func growNearTheLimit(t *testing.T, c *embedtest.Cluster) {
	db := redis.NewClient(&redis.Options{Addr: c.Router().ClientsAddr(), MaxRetries: -1, DB: 9})
	defer db.Close()
	ctx := limit(t)
	const keys, size = 9000, 100
	pipe := db.Pipeline()
	for i := range keys {
		pipe.Set(ctx, fmt.Sprint("key:", i), make([]byte, size), 0)
	}
	_, err := pipe.Exec(ctx)
	check(t, err)
	c.AwaitConverged()
	c.Await("heartbeats have told how much there is", func(ctx context.Context) error {
		if info := db.Info(ctx, "keyspace").Val(); !strings.Contains(info, fmt.Sprintf("keys=%d,", keys)) {
			return errors.New(info)
		}
		return nil
	})
	held := figure(t, ctx, db, "memory", "used_memory")
	check(t, db.ConfigSet(ctx, "maxmemory-policy", "allkeys-lru").Err())
	check(t, db.ConfigSet(ctx, "maxmemory", fmt.Sprint(held*105/100)).Err())
	grow(t, c, db)
	ctx = limit(t)
	if n := figure(t, ctx, db, "stats", "evicted_keys"); n != 0 {
		t.Errorf("%d keys were evicted", n)
	}
	if n, err := db.DBSize(ctx).Result(); err != nil || n != keys {
		t.Errorf("%d keys are left of %d, %v", n, keys, err)
	}
}
