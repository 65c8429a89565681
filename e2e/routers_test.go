package e2e

import (
	"context"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A store gains two more routers, and then loses each of the three in turn.
func TestThreeRouters(t *testing.T) {
	parallelDockerTest(t)
	s := compose(t)
	s.write()
	s.AddRouters()
	must(t, s.Up(s.ctx))
	must(t, s.client.Close())
	s.client = load.Client(s.Clients, 0)
	for _, router := range []string{"router", "router-1", "router-2"} {
		must(t, testbed.WaitInSync(s.ctx, s.client, testbed.Servers, waitTimeout))
		must(t, s.Kill(s.ctx, router))
		must(t, testbed.Until(s.ctx, waitTimeout, "the others serve", func(ctx context.Context) (bool, string) {
			err := s.client.Set(ctx, "killed", router, 0).Err()
			return err == nil, fmt.Sprint(err)
		}))
		must(t, s.Start(s.ctx, router))
	}
	s.converged()
}
