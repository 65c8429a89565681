package stories

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

// Subscribers and caches are told the same by a real redis-server and by the whole store.
func TestTellsAsRedisDoes(t *testing.T) {
	c := start(t)
	difftest.RunTold(t, c.Router().ClientsAddr())
	difftest.RunEvents(t, c.Router().ClientsAddr(), 8, 300)
}
