//go:build linux

package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// startFlags returns the flags of the subcommand "start".
func startFlags(s *settings) *flag.FlagSet {
	s.parties, s.reference, s.seconds, s.connections = "store", "store", 1, 50
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.IntVar(&s.rounds, "rounds", 5, "starts of each target")
	f.IntVar(&s.keys, "keys", 1_000_000, "strings that each target holds")
	f.IntVar(&s.value, "value", s.value, "value size in `bytes`")
	s.addBinaryFlags(f)
	return f
}

// measureStarts prints how long one container, and a Redis that syncs each write, take from a kill until they serve.
func measureStarts(ctx context.Context, s *settings, _ []targets.Kind, dir string) error {
	kinds := []targets.Kind{targets.Container(targets.ContainerName, s.store), targets.RedisAlways()}
	return s.useTargets(ctx, kinds, s.value, dir, func(all []*loadedTarget) error {
		var store, redis, ratios []float64
		for range s.rounds {
			var seconds [2]float64
			for i, t := range all {
				took, err := s.timeStart(ctx, t.Target)
				if err != nil {
					return fmt.Errorf("%s: %w", t.Name, err)
				}
				seconds[i] = took.Seconds()
			}
			store = append(store, seconds[0])
			redis = append(redis, seconds[1])
			ratios = append(ratios, seconds[0]/seconds[1])
		}
		fmt.Printf("one container: %.2f s; Redis: %.2f s; ratio: %.2f (medians)\n%s\n",
			results.Median(store), results.Median(redis), results.Median(ratios), describeMachine(dir))
		return nil
	})
}

// timeStart kills and starts a target, and returns the time until it has all its keys.
func (s *settings) timeStart(ctx context.Context, t *targets.Target) (time.Duration, error) {
	const pollInterval = 10 * time.Millisecond
	ctx, cancel := testbed.WithTimeout(ctx, testbed.WaitTimeout)
	defer cancel()
	began := time.Now()
	if err := t.RestartAll(); err != nil {
		return 0, err
	}
	for {
		db := load.Client(t.Addr.String(), 0) // a client whose dial has failed would pause for a second
		keys, err := db.DBSize(ctx).Result()
		took := time.Since(began)
		db.Close()
		switch {
		case err == nil && keys != int64(s.keys):
			return 0, fmt.Errorf("it has %d of %d keys", keys, s.keys)
		case err == nil:
			return took, t.AwaitIdle(5 * s.turnLength()) // its background work must not delay the other target
		case sleep(ctx, pollInterval) != nil:
			return 0, fmt.Errorf("it does not serve: %w", err)
		}
	}
}
