//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// victim is the server that the benchmarks kill.
const victim = "server-1"

// healer measures how fast one of two servers recovers, without other load.
type healer struct {
	keys  int
	store *targets.Target
	admin *redis.Client
}

func healingFlags(s *settings) *flag.FlagSet { return storeFlags(s, 50) }

func measureHealing(ctx context.Context, s *settings, kinds []targets.Kind, dir string) (err error) {
	h := healer{keys: s.keys}
	if h.store, err = kinds[0].Start(ctx, dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, h.store.Stop()) }()
	h.admin = redis.NewClient(&redis.Options{Addr: h.store.Addr.String(), DisableIdentity: true})
	defer h.admin.Close()

	h.store.Kill(victim)
	work := row{"SET", s.value, 16}.work(s, "")
	if _, err := load.Run(load.Plan{Addr: h.store.Addr, Connections: s.connections, Work: work}); err != nil {
		return err
	}
	fmt.Printf("%-34s %10s %12s %12s\n", "", "keys/s", "router µs", "server µs")
	for _, step := range []struct {
		name  string
		wiped bool
	}{{"missed writes replayed", false}, {"restarted with all keys", false}, {"refilled after disk loss", true}} {
		if err := h.heal(ctx, step.name, step.wiped); err != nil {
			return fmt.Errorf("%s: %w", step.name, err)
		}
		h.store.Kill(victim)
	}
	return nil
}

// heal starts the victim and prints its recovery rate, from its connection until it is in sync. For a
// server that has all keys, it times the startup until the connection instead.
func (h *healer) heal(ctx context.Context, name string, wiped bool) error {
	router, err := h.store.CPUOf("router")
	if err != nil {
		return err
	}
	began := time.Now()
	if err := h.store.Restart(victim, wiped); err != nil {
		return err
	}
	if err := h.awaitState(ctx, func(state string) bool { return state != "away" }); err != nil {
		return err
	}
	connected := time.Now()
	if err := h.awaitState(ctx, func(state string) bool { return state == "in-sync" }); err != nil {
		return err
	}
	took := time.Since(connected)
	if name == "restarted with all keys" {
		took = connected.Sub(began)
	}
	routerNow, err := h.store.CPUOf("router")
	if err != nil {
		return err
	}
	server, err := h.store.CPUOf(victim)
	each := func(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e3 / float64(h.keys) }
	fmt.Printf("%-34s %10.0f %12.2f %12.2f\n", name, float64(h.keys)/took.Seconds(), each(routerNow-router), each(server))
	return err
}

// awaitState polls until the victim's state satisfies is.
func (h *healer) awaitState(ctx context.Context, is func(state string) bool) error {
	for {
		servers, err := testbed.QueryServers(ctx, h.admin)
		if err != nil {
			return err
		}
		if is(servers[1].State) {
			return nil
		}
		if err := sleep(ctx, 5*time.Millisecond); err != nil {
			return err
		}
	}
}
