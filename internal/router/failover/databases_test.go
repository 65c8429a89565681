package failover

import (
	"context"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// One router raises the number of databases, and a router with the earlier setting takes over.
func TestRaisedDatabasesSurviveFailover(t *testing.T) {
	t.Parallel()
	s := start(t)
	_, raised, other := s.awaitServing()
	s.stop(raised)
	s.cfg[raised].Router.Core.Geometry.Databases = 32
	s.start(raised)
	runInLastDatabase := func(leader int, command ...any) {
		s.handOver(leader)
		c := s.client(leader)
		s.await("database 31 has the key", func(ctx context.Context) error {
			return c.Eval(ctx, "redis.call('select', 31) return redis.call(unpack(ARGV))", nil, command...).Err()
		})
		require.Equal(t, c.ConfigGet(t.Context(), "databases").Val()["databases"], "32")
	}
	runInLastDatabase(raised, "SET", "k", "v")
	runInLastDatabase(other, "GET", "k")
	s.restart()
	runInLastDatabase(other, "GET", "k")
}
