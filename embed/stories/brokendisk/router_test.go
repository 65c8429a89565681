package brokendisk

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// TestRouterDiskFailsOnce checks that while the disk is broken, connections stay open, reads succeed and
// writes are rejected. Afterwards the router recovers on its own, with no acknowledged write lost.
func TestRouterDiskFailsOnce(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	ctx, cancel := context.WithTimeout(context.Background(), embedtest.Limit)
	defer cancel()
	db := c.Client(0)
	var pairs []embedtest.Pair
	for home := range 3 {
		for i := range 5 {
			key := c.Key(0, home, i)
			if i == 4 && home == 0 {
				c.StopServer(1) // later writes may leave hints
			}
			value := []byte(fmt.Sprint("value ", home, " ", i))
			require.NoError(t, db.Set(ctx, key, value))
			pairs = append(pairs, embedtest.Pair{Key: key, Value: value})
		}
	}
	before := c.Count("journal_failures")
	c.Router().BreakDisk(true)
	// A write that server 1 misses needs the journal. It either hits the failing sync (ErrUnknown) or
	// arrives after the failure was detected (ErrBusy).
	if err := db.Set(ctx, c.Key(0, 0, 9), []byte("refused")); !errors.Is(err, client.ErrUnknown) && !errors.Is(err, client.ErrBusy) {
		t.Fatalf("a write on the broken disk: %v", err)
	}
	require.Eventually(t, "a failed health check", func() bool { return c.Router().Healthy() != nil })
	for i := range 5 { // on servers 2 and 0, which are up
		key := c.Key(0, 2, i)
		if v, err := db.Fetch(ctx, key); err != nil || string(v) != fmt.Sprint("value 2 ", i) {
			t.Errorf("%s is %q, error %v", key, v, err)
		}
		require.ErrorIs(t, db.Set(ctx, key, []byte("refused")), client.ErrBusy) // a write while the journal is broken
	}
	c.Router().BreakDisk(false)
	c.Await("the router recovers", func(context.Context) error { return c.Router().Healthy() })
	require.Equal(t, c.Count("journal_failures")-before, 1)
	c.StartServer(1)
	c.AwaitInSync()
	c.AssertReads(pairs...)
	c.AwaitConverged()
	c.AssertEverywhere(pairs...)
	require.NoError(t, db.Set(ctx, "again", []byte("taken")))
}
