package stories

import (
	"testing"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The store and a real redis-server give identical replies to the same generated programs.
//
//test:large
func TestAnswersAsRedisDoes(t *testing.T) {
	t.Parallel()
	c := start(t)
	difftest.Run(t, c.Router().ClientsAddr(), require.Seeds(t, 8), 300)
	difftest.RunRaw(t, c.Router().ClientsAddr())
	difftest.RunScripts(t, c.Router().ClientsAddr())
	c.AwaitConverged()
}

// Replies still match Redis while a server is down.
func TestAnswersAsRedisDoesWithAServerAway(t *testing.T) {
	t.Parallel()
	c := start(t)
	c.StopServer(1)
	difftest.Run(t, c.Router().ClientsAddr(), require.Seeds(t, 6), 300)
	c.StartServer(1)
	c.AwaitInSync()
	c.AwaitConverged()
}

// The same holds for lists, hashes, sets and sorted sets, from three members to tens of thousands.
//
//test:large
func TestCollectionsAnswerAsRedisDoes(t *testing.T) {
	t.Parallel()
	c := embedtest.New(t, embed.RouterConfig{Durability: embed.DurabilityNone})
	t.Log(difftest.RunCollections(t, c.Router().ClientsAddr(), require.Seeds(t, 13), 500), "commands")
	c.AwaitConverged()
}
