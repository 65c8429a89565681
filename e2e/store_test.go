package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// waitTimeout bounds steps that normally take a second or two, on a host that runs other tests too.
const waitTimeout = testbed.WaitTimeout

// store is a store in containers.
type store struct {
	*testbed.Containers
	t      *testing.T
	ctx    context.Context
	client *redis.Client
}

// compose starts the store of docker-compose.yml, and waits until it is in sync.
func compose(t *testing.T, overrides ...string) *store {
	t.Helper()
	ctx := context.Background()
	c, err := testbed.NewContainers(ctx, "..", runID, overrides...)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Destroy(ctx)) })
	require.NoError(t, c.Up(ctx))
	return awaitInSync(t, c)
}

// awaitInSync waits until a started store is in sync. If the test fails, it prints the store's logs.
func awaitInSync(t *testing.T, c *testbed.Containers) *store {
	t.Helper()
	s := &store{Containers: c, t: t, ctx: context.Background(), client: load.PatientClient(c.Clients, 0)}
	t.Cleanup(func() {
		s.client.Close()
		if t.Failed() {
			for _, service := range s.Services() {
				_ = s.Logs(s.ctx, t.Output(), service, 40)
			}
		}
	})
	require.NoError(t, testbed.WaitInSync(s.ctx, s.client, testbed.Servers, waitTimeout))
	return s
}

// runScenario calls inject under load. Afterwards each server on its own must have the right value for all its
// replicas.
func (s *store) runScenario(inject func(r *robustness.Run)) {
	s.t.Helper()
	_, err := robustness.Scenario{
		Store:     robustness.Services{Controller: s, Address: s.Clients, Routers: schedule.Routers[:1]},
		Fault:     robustness.Fault{Inject: func(_ context.Context, r *robustness.Run) error { inject(r); return nil }},
		Registers: load.Options{Workers: 4, Rate: 25, HotKeys: 20, ReadOnly: 60, Databases: 1, MaxValue: 100},
		Traffic:   load.Traffic{Backlog: 200, Pause: 200 * time.Millisecond},
		Logf:      s.t.Logf,
	}.Run(s.ctx)
	require.NoError(s.t, err)
}

// takeDown stops a server, and waits until the router reports it down.
func (s *store) takeDown(how func(context.Context, string) error, server int) {
	s.t.Helper()
	require.NoError(s.t, how(s.ctx, schedule.Server(server)))
	require.NoError(s.t, testbed.WaitForStates(s.ctx, s.client, map[int]string{server: client.Away}, waitTimeout))
}

func (s *store) converged() {
	s.t.Helper()
	require.NoError(s.t, testbed.WaitConverged(s.ctx, s.client, time.Now(), waitTimeout))
}

// counter returns a counter from the router's /metrics.
func (s *store) counter(name string) float64 {
	s.t.Helper()
	var m testbed.Metrics
	require.NoError(s.t, testbed.Retry(s.ctx, waitTimeout, "the router has metrics", func(ctx context.Context) (err error) {
		m, err = testbed.ScrapeMetrics(ctx, s.Ops)
		return err
	}))
	return m[name]
}
