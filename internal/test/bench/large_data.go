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

// muchFlags are those of the command much.
func muchFlags(s *settings) *flag.FlagSet {
	f := speedFlags(s)
	f.IntVar(&s.value, "value", 100, "`bytes` of a value")
	s.keys, s.parties, s.skew = 10_000_000, "store", 1.1
	s.seconds = 8
	return f
}

// much measures reads where there is much data: right after the servers have started, later, and by Zipf's
// law. One party after the other has the machine.
func much(ctx context.Context, s *settings, kinds []targets.Kind, folder string) error {
	fmt.Printf("%-8s %-14s %10s %9s %9s %9s\n", "MUCH", "party", "GET/s", "CPU µs", "p50 ms", "p99 ms")
	for _, k := range kinds {
		if err := s.much(ctx, k, folder); err != nil {
			return fmt.Errorf("%s: %w", k.Name, err)
		}
	}
	return nil
}

func (s *settings) much(ctx context.Context, k targets.Kind, folder string) (err error) {
	p, err := k.Start(ctx, folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Stop()) }()
	c := &contestant{Target: p}
	if err := s.fill(c, s.value); err != nil {
		return err
	}
	if err := restart(ctx, p); err != nil {
		return err
	}
	uniform, skewed := *s, *s
	uniform.skew = 0
	for _, turn := range []struct {
		name string
		with *settings
	}{{"at once", &uniform}, {"later", &uniform}, {"Zipf", &skewed}} {
		t, err := turn.with.turn(c, row{"GET", s.value, 16})
		if err != nil {
			return err
		}
		fmt.Printf("%-8s %-14s %10.0f %9.2f %9.1f %9.1f\n", turn.name, p.Name, t.PerSecond, t.CPU, t.Half/1e3, t.Most99/1e3)
	}
	return nil
}

// restart kills the servers of a store, and prints how long they take to be in sync again.
func restart(ctx context.Context, p *targets.Target) error {
	servers := p.Names("server-")
	if len(servers) == 0 {
		return nil
	}
	for _, name := range servers {
		p.Kill(name)
	}
	began := time.Now()
	for _, name := range servers {
		if err := p.Again(name, false); err != nil {
			return err
		}
	}
	client := redis.NewClient(&redis.Options{Addr: p.Addr.String(), DisableIdentity: true})
	defer client.Close()
	if err := testbed.AllInSync(ctx, client, len(servers), time.Minute); err != nil {
		return err
	}
	fmt.Printf("%-8s %-14s %10.1f s\n", "start", p.Name, time.Since(began).Seconds())
	return nil
}
