package audit

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/payload"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Controller stops and starts services by name.
type Controller interface {
	Kill(ctx context.Context, service string) error
	Stop(ctx context.Context, service string) error // gracefully
	Start(ctx context.Context, service string) error
}

// Audit describes the store to audit.
type Audit struct {
	Stack   Controller
	Address string
	Servers int
	Service func(number int) string          // returns a server's service name
	Routers []string                         // service names
	Logf    func(format string, args ...any) // prints progress
	Timeout time.Duration                    // timeout of each wait
}

// Run returns the state of every replica. It queries their versions, then reads each server in isolation.
// Only then does it read and record every key with all servers up, because such a read may trigger read
// repair. All servers are in sync afterwards.
func (a Audit) Run(ctx context.Context, keys map[int][]string, recorder *history.Recorder) (check.Final, error) {
	final := check.Final{}
	err := eachDatabase(a.Address, keys, func(client *redis.Client, database int, list []string) error {
		a.Logf("querying the replicas of %d keys in database %d", len(list), database)
		return a.queryReplicas(ctx, client, database, list, final)
	})
	if err != nil {
		return nil, err
	}
	for s := range a.Servers {
		if err := a.readIsolated(ctx, s, keys, final); err != nil {
			return nil, fmt.Errorf("reading server %d in isolation: %w", s, err)
		}
	}
	a.Logf("reading all keys with all servers up")
	return final, Reads(ctx, a.Address, keys, recorder)
}

// Reads reads every key through the router with all servers up, and records it.
func Reads(ctx context.Context, address string, keys map[int][]string, recorder *history.Recorder) error {
	return eachDatabase(address, keys, func(client *redis.Client, database int, list []string) error {
		return readAll(ctx, client, database, list, recorder)
	})
}

// pipelineTimeout is generous, because the audit checks state and not latency.
const pipelineTimeout = 30 * time.Second

// eachDatabase calls f with a client of each database that has keys.
func eachDatabase(address string, keys map[int][]string, f func(*redis.Client, int, []string) error) error {
	for database, list := range keys {
		client := load.Client(address, database)
		err := f(client.WithTimeout(pipelineTimeout), database, list)
		client.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

const batch = 500 // commands of one pipeline

// inBatches sends one command per key, in pipelines, and calls read with each reply.
func inBatches(ctx context.Context, client *redis.Client, keys []string,
	ask func(redis.Pipeliner, string) redis.Cmder, read func(string, redis.Cmder) error) error {
	for len(keys) > 0 {
		now := keys[:min(batch, len(keys))]
		keys = keys[len(now):]
		pipe := client.Pipeline()
		replies := make([]redis.Cmder, len(now))
		for i, key := range now {
			replies[i] = ask(pipe, key)
		}
		_, _ = pipe.Exec(ctx) // each reply's error is checked below
		for i, key := range now {
			if err := read(key, replies[i]); err != nil {
				return fmt.Errorf("%s: %w", key, err)
			}
		}
	}
	return nil
}

func queueGet(ctx context.Context) func(redis.Pipeliner, string) redis.Cmder {
	return func(pipe redis.Pipeliner, key string) redis.Cmder { return pipe.Get(ctx, key) }
}

// readAll reads the keys with all servers up. These reads join the history, so they must be linearizable
// too.
func readAll(ctx context.Context, client *redis.Client, database int, keys []string, recorder *history.Recorder) error {
	log := recorder.Log()
	invoke := recorder.Now()
	return inBatches(ctx, client, keys, queueGet(ctx), func(key string, reply redis.Cmder) error {
		value, err := valueOf(reply)
		if err != nil {
			return fmt.Errorf("reading the healed store: %w", err)
		}
		log.Add(history.Operation{Kind: history.Read, Key: load.Name(database, key), Value: value, Invoke: invoke, Return: recorder.Now()})
		return nil
	})
}

func valueOf(reply redis.Cmder) (string, error) {
	value, err := reply.(*redis.StringCmd).Result()
	if err == redis.Nil {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return payload.Read(value), nil
}

// Placement returns the servers that hold each key, indexed by the key's name in the history.
func (a Audit) Placement(ctx context.Context, keys map[int][]string) (map[string][]int, error) {
	placed := map[string][]int{}
	err := eachDatabase(a.Address, keys, func(client *redis.Client, database int, list []string) error {
		final := check.Final{}
		err := a.queryReplicas(ctx, client, database, list, final)
		for name, k := range final {
			for _, c := range k.Replicas {
				placed[name] = append(placed[name], c.Server)
			}
		}
		return err
	})
	return placed, err
}

func (a Audit) queryReplicas(ctx context.Context, client *redis.Client, database int, keys []string, final check.Final) error {
	ask := func(pipe redis.Pipeliner, key string) redis.Cmder { return pipe.Do(ctx, "DS", "WHY", key) }
	return inBatches(ctx, client, keys, ask, func(key string, reply redis.Cmder) error {
		why, err := testbed.ReadWhy(reply.(*redis.Cmd))
		if err != nil {
			return err
		}
		k := check.Key{Buffered: why.Buffered}
		for _, c := range why.Copies {
			k.Replicas = append(k.Replicas, check.Replica{
				Server: c.Server, Known: c.Kind != nil, HintPending: c.Owed, Version: orEmpty(c.Version), Kind: orEmpty(c.Kind), Checksum: orEmpty(c.Checksum),
				Fault: "it was never read in isolation",
			})
		}
		final[load.Name(database, key)] = k
		return nil
	})
}

// orEmpty dereferences a field that is nil if the server did not respond.
func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
