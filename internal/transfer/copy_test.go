package transfer_test

import (
	"context"
	"maps"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/respserver/difftest"
	"github.com/distributedstorage/ds/internal/transfer"
)

// TestCopyFromRedis: clients write to a redis-server while it is copied. In the end both have the same.
func TestCopyFromRedis(t *testing.T) {
	socket := difftest.StartRedis(t)
	old := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
	defer old.Close()
	fill(t, old, 5000, "old")
	c := embedtest.New(t, embed.RouterConfig{})
	stop, end := context.WithCancel(t.Context())
	defer end()
	var clients sync.WaitGroup
	write := func(seeds ...int) {
		for _, seed := range seeds {
			clients.Go(func() { scribble(old.Conn(), seed) })
		}
	}
	write(0, 1, 2, 3)
	follows := make(chan struct{})
	var once sync.Once
	go func() {
		<-follows
		write(4, 5) // it follows all the while
		clients.Wait()
		end()
	}()
	from, err := transfer.ParseURL("unix://" + socket)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := transfer.Copy(stop, from, at(c), false, quiet(), func(int64) { once.Do(func() { close(follows) }) }); err != nil {
		t.Fatal(err)
	}
	if was, is := everything(t, old), everything(t, connect(t, c)); !maps.Equal(was, is) || len(is) < 100 {
		t.Errorf("the one has %d keys, the other %d", len(was), len(is))
	}
}
