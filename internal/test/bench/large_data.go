//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// largeDataFlags returns the flags of the subcommand "much".
func largeDataFlags(s *settings) *flag.FlagSet {
	f := throughputFlags(s)
	f.IntVar(&s.value, "value", 100, "value size in `bytes`")
	s.keys, s.parties, s.skew = 10_000_000, "store", 1.1
	s.seconds = 8
	return f
}

// measureLargeData measures reads on a large data set: right after a restart, later, and with a Zipf
// distribution. The targets run one at a time.
func measureLargeData(ctx context.Context, s *settings, kinds []targets.Kind, dir string) error {
	fmt.Printf("%-8s %-14s %10s %9s %9s %9s\n", "MUCH", "party", "GET/s", "CPU µs", "p50 ms", "p99 ms")
	for _, k := range kinds {
		if err := s.measureLargeTarget(ctx, k, dir); err != nil {
			return fmt.Errorf("%s: %w", k.Name, err)
		}
	}
	return nil
}

func (s *settings) measureLargeTarget(ctx context.Context, k targets.Kind, dir string) (err error) {
	p, err := k.Start(ctx, dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	c := &loadedTarget{Target: p}
	if err := s.fill(c, s.value); err != nil {
		return err
	}
	if err := restartServers(ctx, p); err != nil {
		return err
	}
	uniform, skewed := *s, *s
	uniform.skew = 0
	for _, turn := range []struct {
		name string
		with *settings
	}{{"at once", &uniform}, {"later", &uniform}, {"Zipf", &skewed}} {
		t, err := turn.with.turn(c, row{"GET", s.value, 16}.workload(turn.with))
		if err != nil {
			return err
		}
		fmt.Printf("%-8s %-14s %10.0f %9.2f %9.1f %9.1f\n", turn.name, p.Name, t.PerSecond, t.CPU, t.Half/1e3, t.Most99/1e3)
	}
	return nil
}

// restartServers kills and restarts a store's servers, and prints how long they take to be in sync.
func restartServers(ctx context.Context, p *targets.Target) error {
	servers := p.Names("server-")
	if len(servers) == 0 {
		return nil
	}
	for _, name := range servers {
		p.Kill(name)
	}
	began := time.Now()
	for _, name := range servers {
		if err := p.Restart(name, false); err != nil {
			return err
		}
	}
	client := redis.NewClient(&redis.Options{Addr: p.Addr.String(), DisableIdentity: true})
	defer client.Close()
	if err := testbed.WaitInSync(ctx, client, len(servers), time.Minute); err != nil {
		return err
	}
	fmt.Printf("%-8s %-14s %10.1f s\n", "start", p.Name, time.Since(began).Seconds())
	return nil
}
