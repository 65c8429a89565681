package stories

import (
	"context"
	"errors"
	"testing"

	"github.com/distributedstorage/ds/client"
)

// TestServersStopInTurn performs a rolling restart. A server may stop once the other replicas have all its
// data, and clients then see no errors. It is in sync again once it has caught up.
func TestServersStopInTurn(t *testing.T) {
	t.Parallel()
	c := start(t)
	pairs := write(t, c, "first")
	for n := range 3 {
		next := (n + 1) % 3
		c.Await("it may stop", func(ctx context.Context) error { return mayStop(ctx, c.Client(0), n) })
		c.StopServer(n)
		c.AwaitState(n, client.Away)
		if mayStop(testContext(t), c.Client(0), next) == nil {
			t.Errorf("server %d may stop while %d is away", next, n)
		}
		c.AssertReads(pairs...)
		pairs = write(t, c, "while a server is away")
		c.StartServer(n)
		c.AwaitState(n, client.InSync)
	}
	c.AssertReads(pairs...)
}

// mayStop returns an error if stopping server n would affect clients.
func mayStop(ctx context.Context, db *client.Client, n int) error {
	list, err := db.Servers(ctx)
	if err == nil && len(*list[n].StopAfter) > 0 {
		err = errors.New("other replicas are not in sync")
	}
	return err
}
