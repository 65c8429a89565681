//go:build linux

package main

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// memoryValue is the value size of the memory benchmark, in bytes.
const memoryValue = 1024

// measureRouterMemory writes distinct keys while a server is down and the router's container has a memory
// limit. The router must not exit or reject writes, and must converge afterwards. It needs Docker and the
// images.
func measureRouterMemory(ctx context.Context, f *settings, _ []targets.Kind, _ string) error {
	s, err := testbed.NewContainers(ctx, ".", "ds-bench")
	if err != nil {
		return err
	}
	s.Set("DS_ROUTER_MEMORY=" + f.limit)
	defer s.Destroy(context.WithoutCancel(ctx)) // even after cancellation
	if err := s.Up(ctx); err != nil {
		return err
	}
	client := redis.NewClient(&redis.Options{Addr: s.Clients, DisableIdentity: true})
	defer client.Close()
	if err := testbed.WaitInSync(ctx, client, testbed.Servers, time.Minute); err != nil {
		return err
	}
	return writeAndConverge(ctx, f, s, client)
}

func writeAndConverge(ctx context.Context, f *settings, s *testbed.Containers, client *redis.Client) error {
	born, err := testbed.ScrapeMetrics(ctx, s.Ops)
	if err != nil {
		return err
	}
	if err := s.Kill(ctx, "server-0"); err != nil {
		return err
	}
	if err := testbed.WaitForStates(ctx, client, map[int]string{0: "away"}, time.Minute); err != nil {
		return err
	}
	watching, stop := context.WithCancel(ctx)
	defer stop()
	began := time.Now()
	peak := make(chan float64, 1)
	go func() { peak <- watchRouterMemory(watching, s.Ops, began) }()
	_, err = load.Run(load.Plan{
		Addr: netip.MustParseAddrPort(s.Clients), Connections: f.connections,
		Work: load.Work{Command: "SET", Value: memoryValue, Keys: 2 * f.keys, Depth: 8 * f.depth},
	})
	if err != nil {
		return fmt.Errorf("the store rejected a write or exited: %w", err)
	}
	fmt.Printf("%d keys written in %.0f s; server 0 comes back\n", 2*f.keys, time.Since(began).Seconds())
	if err := s.Start(ctx, "server-0"); err != nil {
		return err
	}
	back := time.Now()
	if err := testbed.WaitConverged(ctx, client, back, 30*time.Minute); err != nil {
		return err
	}
	took := time.Since(back)
	stop()
	end, err := testbed.ScrapeMetrics(ctx, s.Ops)
	if err != nil {
		return err
	}
	const start = "process_start_time_seconds"
	fmt.Printf("converged after %.0f s; the router peaked at %.0f MiB of %s; no restart: %v\n",
		took.Seconds(), <-peak/(1<<20), f.limit, born[start] == end[start])
	return nil
}

// watchRouterMemory prints the router's memory and pending hints every five seconds. It returns the peak
// memory in bytes.
func watchRouterMemory(ctx context.Context, ops string, began time.Time) (peak float64) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return peak
		case <-tick.C:
		}
		m, err := testbed.ScrapeMetrics(ctx, ops)
		if err != nil {
			continue // the router may be busy; the caller detects a restart
		}
		peak = max(peak, m["process_resident_memory_bytes"])
		if n%5 == 0 {
			fmt.Printf("    %4.0f s: %4.0f MiB, table %3.0f MiB, %.0f hints, %.0f dirty partitions\n", time.Since(began).Seconds(),
				m["process_resident_memory_bytes"]/(1<<20), m["ds_table_bytes"]/(1<<20), m["ds_table_owed_entries"], m["ds_table_dirty_marks"])
		}
	}
}
