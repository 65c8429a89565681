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

// patience is for anything that should take a second or two, on a host that is busy with other
// stories.
const patience = 60 * time.Second

// store is one of containers, with the history of what clients asked of it.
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
	return inSync(t, c)
}

// inSync waits until a store that was started is in sync. If its story fails, its logs are shown.
func inSync(t *testing.T, c *testbed.Containers) *store {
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
	must(t, testbed.AllInSync(s.ctx, s.client, testbed.Servers, patience))
	return s
}

// write sets 60 keys anew, which is enough to have some on every pair of servers. Each write must be
// acknowledged. It gives where the keys are.
func (s *store) write() (placement map[string][]int) {
	s.t.Helper()
	o := load.Options{Address: s.Clients, Databases: 1, Kept: 60, MaxValue: 100}
	must(s.t, load.Fill(o, s.recorder))
	placement, err := s.audit().Placement(s.ctx, o.KeptKeys())
	must(s.t, err)
	return placement
}

// away ends a server, and waits until the router knows.
func (s *store) away(how func(context.Context, string) error, server int) {
	s.t.Helper()
	must(s.t, how(s.ctx, schedule.Server(server)))
	must(s.t, testbed.States(s.ctx, s.client, map[int]string{server: client.Away}, patience))
}

func (s *store) converged() {
	s.t.Helper()
	must(s.t, testbed.Converged(s.ctx, s.client, time.Now(), patience))
}

func (s *store) audit() audit.Audit {
	return audit.Audit{
		Stack: s.Containers, Address: s.Clients, Servers: testbed.Servers, Service: schedule.Server, Routers: []string{schedule.Router},
		Say: s.t.Logf, Limit: patience,
	}
}

// judge demands that the store has converged, and that each server alone has the right value of every
// key it has a copy of.
func (s *store) judge() {
	s.t.Helper()
	s.converged()
	final, err := s.audit().Run(s.ctx, load.Touched(s.recorder.Operations()), s.recorder)
	must(s.t, err)
	for _, f := range check.Run(s.recorder.Operations(), final, check.Options{Copies: testbed.Copies}) {
		s.t.Error(f)
	}
}

// counter is a counter of the router's /metrics.
func (s *store) counter(name string) float64 {
	s.t.Helper()
	m, err := testbed.AskMetrics(s.ctx, s.Ops)
	must(s.t, err)
	return m[name]
}
