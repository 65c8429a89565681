package robustness

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/payload"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// forEachKey sends a command with each key, in pipelines, and calls read with the key's name in the history
// and the reply.
func forEachKey(ctx context.Context, address string, keys map[int][]string, command []any, read func(string, *redis.Cmd) error) error {
	for database, list := range keys {
		db := load.PatientClient(address, database)
		defer db.Close()
		for batch := range slices.Chunk(list, 500) {
			pipe := db.Pipeline()
			var replies []*redis.Cmd
			for _, key := range batch {
				replies = append(replies, pipe.Do(ctx, append(slices.Clip(command), key)...))
			}
			_, _ = pipe.Exec(ctx) // read checks each reply's error
			for i, key := range batch {
				if err := read(load.Name(database, key), replies[i]); err != nil {
					return fmt.Errorf("%v %s: %w", command, key, err)
				}
			}
		}
	}
	return nil
}

// recordReads reads every key. The reads join the history, so they must be linearizable too.
func recordReads(ctx context.Context, address string, keys map[int][]string, recorder *history.Recorder) error {
	return testbed.Retry(ctx, testbed.WaitTimeout, "every key is read", func(context.Context) error {
		log, invoke := recorder.Log(), recorder.Now()
		return forEachKey(ctx, address, keys, []any{"GET"}, func(name string, reply *redis.Cmd) error {
			value, err := valueOf(reply)
			if err == nil {
				log.Add(history.Operation{Kind: history.Read, Key: name, Value: value, Invoke: invoke, Return: recorder.Now()})
			}
			return err
		})
	})
}

// readServer stores in final the values of the replicas on the only server that is up.
func readServer(ctx context.Context, address string, server int, final check.Final) error {
	keys, replicas := map[int][]string{}, map[string]*check.Replica{}
	for name, k := range final {
		if i := slices.IndexFunc(k.Replicas, func(c check.Replica) bool { return c.Server == server }); i >= 0 {
			database, key := load.Split(name)
			keys[database], replicas[name] = append(keys[database], key), &k.Replicas[i]
		}
	}
	return forEachKey(ctx, address, keys, []any{"GET"}, func(name string, reply *redis.Cmd) error {
		value, err := valueOf(reply)
		if replicas[name].Value, replicas[name].Fault = value, ""; err != nil {
			replicas[name].Fault = err.Error()
		}
		return nil
	})
}

func valueOf(reply *redis.Cmd) (string, error) {
	value, err := reply.Text()
	if err == redis.Nil {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return payload.Read(value), nil
}

// QueryPlacement returns the servers that hold each key, indexed by the key's name in the history.
func QueryPlacement(ctx context.Context, address string, keys map[int][]string) (map[string][]int, error) {
	placed := map[string][]int{}
	final, err := queryReplicas(ctx, address, keys)
	for name, k := range final {
		for _, c := range k.Replicas {
			placed[name] = append(placed[name], c.Server)
		}
	}
	return placed, err
}

// queryReplicas returns what DS WHY says about the keys.
func queryReplicas(ctx context.Context, address string, keys map[int][]string) (check.Final, error) {
	final := check.Final{}
	return final, forEachKey(ctx, address, keys, []any{"DS", "WHY"}, func(name string, reply *redis.Cmd) error {
		why, err := testbed.ReadWhy(reply)
		k := check.Key{Buffered: why.Buffered}
		for _, c := range why.Copies {
			k.Replicas = append(k.Replicas, check.Replica{
				Server: c.Server, Known: c.Kind != nil, HintPending: c.Owed, Version: orEmpty(c.Version), Kind: orEmpty(c.Kind), Checksum: orEmpty(c.Checksum),
				Fault: "it was never read in isolation",
			})
		}
		final[name] = k
		return err
	})
}

// orEmpty dereferences a field that is nil if the server did not respond.
func orEmpty(s *string) string { return *cmp.Or(s, new(string)) }
