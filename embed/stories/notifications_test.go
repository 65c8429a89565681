package stories

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The store and a real redis-server send the same pub/sub messages, invalidations and keyspace events.
//
//test:large
func TestNotificationsMatchRedis(t *testing.T) {
	t.Parallel()
	c := start(t)
	difftest.RunPushes(t, c.Router().ClientsAddr())
	difftest.RunEvents(t, c.Router().ClientsAddr(), require.Seeds(t, 8), 300)
}
