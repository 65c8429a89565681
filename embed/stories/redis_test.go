package stories

import (
	"flag"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

var programs = flag.Int("programs", 8, "random programs of 300 commands to compare with redis-server")

// A real redis-server and the whole store answer the same generated programs, reply for reply.
func TestAnswersAsRedisDoes(t *testing.T) {
	c := start(t)
	difftest.Run(t, c.Router().ClientsAddr(), *programs, 300)
	difftest.RunRaw(t, c.Router().ClientsAddr())
	difftest.RunScripts(t, c.Router().ClientsAddr())
	c.AwaitConverged()
}

// With a server away nothing that a client sees is different.
func TestAnswersAsRedisDoesWithAServerAway(t *testing.T) {
	c := start(t)
	c.StopServer(1)
	difftest.Run(t, c.Router().ClientsAddr(), 6, 300)
	c.StartServer(1)
	c.AwaitInSync()
	c.AwaitConverged()
}
