package audit

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// readIsolated reads the replicas of one server while all other servers are down.
func (a Audit) readIsolated(ctx context.Context, server int, keys map[int][]string, final check.Final) error {
	a.Logf("reading server %d in isolation", server)
	if err := a.isolate(ctx, server); err != nil {
		return err
	}
	err := eachDatabase(a.Address, keys, func(client *redis.Client, database int, list []string) error {
		return readReplicas(ctx, client, server, database, list, final)
	})
	if err != nil {
		return err
	}
	return a.startAll(ctx)
}

// isolate kills all other servers and restarts the routers. A router that remembers its earlier replies
// would stop at once on reading a record that a replica has lost, and the audit could not name the key. The
// routers stop gracefully, so that no audit read causes a write.
func (a Audit) isolate(ctx context.Context, server int) error {
	for _, router := range a.Routers {
		if err := a.Stack.Stop(ctx, router); err != nil {
			return err
		}
	}
	want := map[int]string{server: "in-sync"}
	for i := range a.Servers {
		if i == server {
			continue
		}
		want[i] = "away"
		if err := a.Stack.Kill(ctx, a.Service(i)); err != nil {
			return err
		}
	}
	for _, router := range a.Routers {
		if err := a.Stack.Start(ctx, router); err != nil {
			return err
		}
	}
	return a.awaitStates(ctx, want)
}

// startAll starts the stopped servers and waits until all are in sync.
func (a Audit) startAll(ctx context.Context) error {
	for i := range a.Servers {
		if err := a.Stack.Start(ctx, a.Service(i)); err != nil { // no effect on a running server
			return err
		}
	}
	client := load.Client(a.Address, 0)
	defer client.Close()
	return testbed.WaitInSync(ctx, client, a.Servers, a.Timeout)
}

func (a Audit) awaitStates(ctx context.Context, want map[int]string) error {
	client := load.Client(a.Address, 0)
	defer client.Close()
	return testbed.WaitForStates(ctx, client, want, a.Timeout)
}

// readReplicas reads the keys that have a replica on the server, and stores the values in final.
func readReplicas(ctx context.Context, client *redis.Client, server, database int, keys []string, final check.Final) error {
	var mine []string
	for _, key := range keys {
		if replicaOn(final[load.Name(database, key)], server) != nil {
			mine = append(mine, key)
		}
	}
	return inBatches(ctx, client, mine, queueGet(ctx), func(key string, reply redis.Cmder) error {
		c := replicaOn(final[load.Name(database, key)], server)
		c.Fault = ""
		value, err := valueOf(reply)
		if err != nil {
			c.Fault = err.Error()
		}
		c.Value = value
		return nil
	})
}

// replicaOn returns the key's replica on a server, or nil.
func replicaOn(k check.Key, server int) *check.Replica {
	for i := range k.Replicas {
		if k.Replicas[i].Server == server {
			return &k.Replicas[i]
		}
	}
	return nil
}
