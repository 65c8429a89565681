package stories

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

// The store and a real redis-server send the same pub/sub messages, invalidations and keyspace events.
//
//test:large
func TestNotificationsMatchRedis(t *testing.T) {
	t.Parallel()
	c := start(t)
	difftest.RunPushes(t, c.Router().ClientsAddr())
	difftest.RunEvents(t, c.Router().ClientsAddr(), 8, 300)
}
