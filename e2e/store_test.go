package e2e

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/chaos/schedule"
	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/audit"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// waitTimeout bounds steps that normally take a second or two, on a host that runs other tests too.
const waitTimeout = 60 * time.Second

// store is a store in containers, with its client history.
type store struct {
	*testbed.Containers
	t        *testing.T
	ctx      context.Context
	client   *redis.Client
	recorder *history.Recorder
}

// compose starts the store of docker-compose.yml, and waits until it is in sync.
func compose(t *testing.T) *store {
	t.Helper()
	ctx := context.Background()
	c, err := testbed.NewContainers(ctx, "..", "ds-e2e")
	must(t, err)
	t.Cleanup(func() { must(t, c.Destroy(ctx)) })
	must(t, c.Up(ctx))
	return awaitInSync(t, c)
}

// awaitInSync waits until a started store is in sync. If the test fails, it prints the store's logs.
func awaitInSync(t *testing.T, c *testbed.Containers) *store {
	t.Helper()
	s := &store{Containers: c, t: t, ctx: context.Background(), recorder: history.NewRecorder(), client: load.Client(c.Clients, 0)}
	t.Cleanup(func() {
		s.client.Close()
		if t.Failed() {
			for _, service := range s.Services() {
				_ = s.Logs(s.ctx, t.Output(), service, 40)
			}
		}
	})
	must(t, testbed.WaitInSync(s.ctx, s.client, testbed.Servers, waitTimeout))
	return s
}

// write overwrites 60 keys, enough to cover every pair of servers, and returns their placement. Every write
// must be acknowledged.
func (s *store) write() (placement map[string][]int) {
	s.t.Helper()
	o := load.Options{Address: s.Clients, Databases: 1, ReadOnly: 60, MaxValue: 100}
	must(s.t, load.Fill(o, s.recorder))
	placement, err := s.audit().Placement(s.ctx, o.ReadOnlyKeys())
	must(s.t, err)
	return placement
}

// takeDown stops a server, and waits until the router reports it down.
func (s *store) takeDown(how func(context.Context, string) error, server int) {
	s.t.Helper()
	must(s.t, how(s.ctx, schedule.Server(server)))
	must(s.t, testbed.WaitForStates(s.ctx, s.client, map[int]string{server: client.Away}, waitTimeout))
}

func (s *store) converged() {
	s.t.Helper()
	must(s.t, testbed.WaitConverged(s.ctx, s.client, time.Now(), waitTimeout))
}

func (s *store) audit() audit.Audit {
	return audit.Audit{
		Stack: s.Containers, Address: s.Clients, Servers: testbed.Servers, Service: schedule.Server, Routers: []string{schedule.Router},
		Logf: s.t.Logf, Timeout: waitTimeout,
	}
}

// verify checks that the store converges, and that each server on its own has the right value for all its
// replicas.
func (s *store) verify() {
	s.t.Helper()
	s.converged()
	final, err := s.audit().Run(s.ctx, load.Touched(s.recorder.Operations()), s.recorder)
	must(s.t, err)
	for _, f := range check.Run(s.recorder.Operations(), final, check.Options{Replicas: testbed.Replicas}) {
		s.t.Error(f)
	}
}

// counter returns a counter from the router's /metrics.
func (s *store) counter(name string) float64 {
	s.t.Helper()
	m, err := testbed.ScrapeMetrics(s.ctx, s.Ops)
	must(s.t, err)
	return m[name]
}
