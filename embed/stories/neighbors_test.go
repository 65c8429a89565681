package stories

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Shorter commands get memory sooner, but must not starve a value of the maximum size.
//
//test:large
func TestLargestValueBesideModestOnes(t *testing.T) {
	const clients, maxValue = 200, 4 << 20
	modest, largest := random(100_000, 1), random(maxValue, 2)
	c := embedtest.New(t, embed.RouterConfig{MaxValue: maxValue, LargeBudget: 8 * maxValue})
	db := connect(t, redis.Options{Addr: c.Addr(), MaxRetries: -1, PoolSize: clients + 1})
	write := func(ctx context.Context, key string) error { return db.Set(ctx, key, modest, 0).Err() }
	read := func(ctx context.Context, key string) error { return db.Get(ctx, key).Err() }
	for _, command := range []func(context.Context, string) error{write, read} {
		ctx, stop := context.WithCancel(testContext(t))
		var running sync.WaitGroup
		var served atomic.Int64 // clients
		for i := range clients {
			running.Go(func() {
				for n := 0; ctx.Err() == nil; n++ {
					if err := command(t.Context(), fmt.Sprint("modest:", i)); err != nil {
						t.Errorf("client %d: %v", i, err)
						return
					}
					if n == 0 {
						served.Add(1)
					}
				}
			})
		}
		end := func() { stop(); running.Wait() }
		t.Cleanup(end)
		require.Eventually(t, "a reply for each client", func() bool { return served.Load() == clients })
		for range 3 {
			check(t, db.Set(ctx, "largest", largest, 0).Err())
			assertValue(t, db, "largest", largest)
		}
		end()
	}
}
