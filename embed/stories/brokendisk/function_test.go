package brokendisk

import (
	"context"
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A library is not acknowledged while the router's disk is broken. Clients can call it nevertheless, so the
// reopened journal must store it.
func TestLibraryIsLoadedOnABrokenDisk(t *testing.T) {
	c := embedtest.New(t, embed.RouterConfig{})
	do := func(words ...any) error {
		db := redis.NewClient(&redis.Options{Addr: c.Addr(), MaxRetries: -1, ReadTimeout: embedtest.Limit})
		defer db.Close()
		return db.Do(t.Context(), words...).Err()
	}
	c.Router().BreakDisk(true)
	if do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 1 end)") == nil {
		t.Error("FUNCTION LOAD was acknowledged")
	}
	require.Eventually(t, "a failed health check", func() bool { return c.Router().Healthy() != nil })
	c.Router().BreakDisk(false)
	c.Await("the router recovers", func(context.Context) error {
		return errors.Join(c.Router().Healthy(), do("SCRIPT", "LOAD", "return 1"))
	})
	c.KillRouter()
	c.StartRouter()
	c.Await("the function is called", func(context.Context) error { return do("FCALL", "f", 0) })
}
