//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// loadKeys is how many keys the clients draw from, so that their own writes stay few beside what is
// repaired.
const loadKeys = 10_000

// store is one of processes, with the clients that measure it.
type store struct {
	*flags
	*testbed.Processes
	folder string
	admin  *redis.Client
}

// start starts a store that has room for all that the figures owe, and has the clients' keys.
func start(ctx context.Context, f *flags) (*store, error) {
	folder, err := os.MkdirTemp(f.Folder, "figures-")
	if err != nil {
		return nil, err
	}
	s := &store{flags: f, folder: folder}
	b, err := testbed.Build(filepath.Join(folder, "bin"), false)
	if err == nil {
		s.Processes, err = testbed.NewProcesses(b, folder, "--table-budget", "1GiB", "--journal-budget", "4GiB",
			// Connections begin at 127.0.0.1, so nobody takes this port while the router restarts.
			"--clients", fmt.Sprint("127.0.0.2:", testbed.FreePort().Port()))
	}
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(folder))
	}
	s.admin = redis.NewClient(&redis.Options{Addr: s.Clients(), DisableIdentity: true})
	if err = s.Start(ctx); err == nil {
		err = s.inSync(ctx)
	}
	if err == nil {
		_, err = load.Run(s.plan("SET"))
	}
	if err != nil {
		return nil, errors.Join(err, s.end())
	}
	return s, nil
}

func (s *store) end() error {
	_ = s.admin.Close()
	s.Close()
	return os.RemoveAll(s.folder)
}

func (s *store) inSync(ctx context.Context) error {
	return testbed.AllInSync(ctx, s.admin, testbed.Servers, time.Minute)
}

// lose kills server 0, and waits until that is known.
func (s *store) lose(ctx context.Context) error {
	s.Servers[0].Kill()
	return testbed.States(ctx, s.admin, map[int]string{0: client.Away}, time.Minute)
}

// plan is each of the clients' keys once. Measured, it is as many commands as there is time for.
func (s *store) plan(command string) load.Plan {
	return load.Plan{
		Addr: netip.MustParseAddrPort(s.Direct), Connections: s.Workers,
		Work: load.Work{Command: command, Value: s.Value, Keys: loadKeys, Depth: s.Depth},
	}
}

// measure lets clients work for a while, and prints how they fared.
func measure(what string, p load.Plan, d time.Duration) (*load.Outcome, error) {
	p.For = d
	o, err := load.Run(p)
	if err == nil {
		fmt.Printf("%-29s %.0f commands/s, answers p50 %s p99 %s longest %s\n", what+":", float64(o.Commands)/o.Took.Seconds(),
			o.Quantile(0.5).Round(10*time.Microsecond), o.Quantile(0.99).Round(10*time.Microsecond), o.Quantile(1).Round(10*time.Microsecond))
	}
	return o, err
}

// during measures clients that work while something is done.
func during(what string, p load.Plan, do func() error) error {
	var done atomic.Bool
	p.Enough = done.Load
	var clients errgroup.Group
	clients.Go(func() error { _, err := measure(what, p, time.Hour); return err })
	err := do()
	done.Store(true)
	return errors.Join(err, clients.Wait())
}

func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
