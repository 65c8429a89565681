package embedtest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"
)

// defaultDatabases is the default of [embed.RouterConfig.Databases].
const defaultDatabases = 16

// shortenTTL is a script that atomically subtracts ARGV[1] milliseconds from a key's TTL, and returns 1 if
// none is left. Such a key keeps 1 ms, because a TTL of 0 would delete it without an "expired" event.
const shortenTTL = `
local ttl = redis.call('pttl', KEYS[1])
if ttl < 0 then return 0 end
local left = ttl - tonumber(ARGV[1])
redis.call('pexpire', KEYS[1], string.format('%.0f', math.max(left, 1)))
return left <= 1 and 1 or 0`

// fastForwardBatch is the number of keys per SCAN and per pipeline.
const fastForwardBatch = 1000

// FastForward decreases every TTL in every database by d, rounded up to a millisecond, like the method of
// miniredis. Keys whose TTL runs out have expired when it returns. The clock does not move, so TIME is
// unaffected, and TTLs also keep decreasing in real time.
//
// It changes one key at a time, atomically, with SCAN, EVAL, PTTL and PEXPIRE as the user "default". Like any
// PEXPIRE, that sends an "expire" event and aborts transactions that watch the key. It fails the test if the
// router is stopped, if all replicas of some keys are down, or if that user lacks a permission.
func (c *Cluster) FastForward(d time.Duration) {
	c.t.Helper()
	if !c.router.Running() {
		c.t.Fatalf("FastForward: the router is not running")
	}
	millis := d.Milliseconds()
	if d%time.Millisecond > 0 {
		millis++
	}
	for n := range cmp.Or(c.cfg.Databases, defaultDatabases) {
		if err := c.fastForwardDatabase(n, millis); err != nil {
			c.t.Fatalf("FastForward: database %d: %v", n, err)
		}
	}
}

func (c *Cluster) fastForwardDatabase(n int, millis int64) error {
	c.t.Helper()
	ctx := context.Background()
	// No retries: a repeated script would shorten a TTL twice.
	db := redis.NewClient(&redis.Options{Addr: c.Addr(), Password: c.cfg.Password, DB: n, MaxRetries: -1, ReadTimeout: Limit})
	defer db.Close()
	var keys []string
	scan := db.Scan(ctx, 0, "", fastForwardBatch).Iterator()
	for scan.Next(ctx) {
		keys = append(keys, scan.Val())
	}
	if err := scan.Err(); err != nil {
		return fmt.Errorf("listing the keys: %w", err)
	}
	slices.Sort(keys) // SCAN may return a key twice
	for batch := range slices.Chunk(slices.Compact(keys), fastForwardBatch) {
		pipe, results := db.Pipeline(), make([]*redis.Cmd, len(batch))
		for i, key := range batch {
			results[i] = pipe.Eval(ctx, shortenTTL, []string{key}, millis)
		}
		if _, err := pipe.Exec(ctx); err != nil {
			return fmt.Errorf("shortening the TTLs: %w", err)
		}
		for i, key := range batch {
			if results[i].Val() == int64(1) {
				c.awaitExpired(db, key)
			}
		}
	}
	return nil
}

// awaitExpired waits until a key with a TTL of at most 1 ms is gone, or has been written again.
func (c *Cluster) awaitExpired(db *redis.Client, key string) {
	c.t.Helper()
	c.Await(fmt.Sprintf("FastForward: key %q expires", key), func(ctx context.Context) error {
		ttl, err := db.Do(ctx, "pttl", key).Int64()
		if err == nil && (ttl == 0 || ttl == 1) {
			err = fmt.Errorf("its TTL is %d ms", ttl)
		}
		return err
	})
}
