package stories

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
)

// sum returns the total of the account balances, or -1 if one is missing.
func sum(accounts []any) (n int) {
	for _, a := range accounts {
		text, _ := a.(string)
		part, err := strconv.Atoi(text)
		if err != nil {
			return -1
		}
		n += part
	}
	return n
}

// TestTransfers moves money between two accounts with WATCH/MULTI/EXEC while a server and the router are
// killed. Every read must see the same total.
//
// Not parallel: each of its thousands of round trips would wait for the busy goroutines of other tests.
func TestTransfers(t *testing.T) {
	const clients, money = 4, 1000
	store := embedtest.New(t, embed.RouterConfig{})
	open := func() *redis.Client {
		db := redis.NewClient(&redis.Options{Addr: store.Router().ClientsAddr(), MaxRetries: -1})
		t.Cleanup(func() { db.Close() })
		return db
	}
	ctx := t.Context()
	check(t, open().MSet(ctx, "alice", money, "bob", money).Err())
	var done sync.WaitGroup
	var over atomic.Bool
	var moved atomic.Int64
	defer done.Wait()
	defer over.Store(true) // after a failure the clients would spin, and starve the other tests
	for c := range clients {
		done.Go(func() {
			db, from, to := open(), "alice", "bob"
			if c%2 == 0 {
				from, to = to, from
			}
			for !over.Load() {
				err := db.Watch(ctx, func(tx *redis.Tx) error {
					if n, err := tx.Get(ctx, from).Int(); err != nil || n == 0 {
						return err
					}
					_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
						p.Decr(ctx, from)
						p.Incr(ctx, to)
						return nil
					})
					return err
				}, from, to)
				if err == nil {
					moved.Add(1)
				}
				both, err := db.MGet(ctx, "alice", "bob").Result()
				if err == nil && sum(both) != 2*money {
					t.Errorf("the accounts hold %v", both)
				}
			}
		})
	}
	awaitProgress := func() {
		atLeast := moved.Load() + 100
		store.Await("transfers go on", func(context.Context) error {
			if n := moved.Load(); n < atLeast {
				return fmt.Errorf("%d of %d are done", n, atLeast)
			}
			return nil
		})
	}
	awaitProgress()
	store.KillServer(0)
	awaitProgress()
	store.KillRouter()
	store.StartRouter()
	awaitProgress()
	store.StartServer(0)
	awaitProgress()
	store.AwaitInSync()
	over.Store(true)
	done.Wait()
	both, err := open().MGet(ctx, "alice", "bob").Result()
	if err != nil || sum(both) != 2*money {
		t.Errorf("in the end the accounts hold %v, %v", both, err)
	}
}

// As in Redis, deleting a key that does not exist is no change for WATCH, also in a transaction or script.
func TestDeletingAMissingKeyAbortsNothing(t *testing.T) {
	t.Parallel()
	c, ctx := start(t), testContext(t)
	db := rawClient(t, c)
	err := db.Watch(ctx, func(tx *redis.Tx) error {
		check(t, db.Del(ctx, "missing", "other").Err())
		check(t, db.Eval(ctx, "return redis.call('del', KEYS[1])", []string{"missing"}).Err())
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, "k", "v", 0).Err() })
		return err
	}, "missing")
	check(t, err)
}
