package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// maxIdleCost is the CPU time that an idle store may use, as a multiple of that of an empty one.
const maxIdleCost = 2

// runIdle uses one router, since the heartbeats of three would hide a part of the cost of the data.
func (s *settings) runIdle(ctx context.Context, b testbed.Binaries, dir string) error {
	slots := drawSlots(s.Collections, pagedKiB)[:s.Collections]
	return s.withFilledStore(ctx, b, dir, "idle and full", 1, slots, func(full *filledStore) error {
		return s.withFilledStore(ctx, b, dir, "idle and empty", 1, nil, func(empty *filledStore) error {
			if err := full.waitForFirstPass(ctx); err != nil {
				return err
			}
			return compareIdleCost(ctx, full.store, empty.store, s.Idle)
		}, "--scrub-interval=off")
	}, "--scrub-interval=off")
}

// waitForFirstPass waits until the collector has made a pass, and its deletions are done. A collector that
// has no garbage to find need not make one, so the wait ends without an error after a time that suffices.
func (f *filledStore) waitForFirstPass(ctx context.Context) error {
	began, limit := time.Now(), waitTimeout+time.Duration(len(f.slots))*time.Millisecond
	var passes float64
	var err error
	_ = testbed.Until(ctx, limit, "the collector has made a pass", func(ctx context.Context) (bool, string) {
		passes, err = f.scrapeLeader(ctx, "ds_page_collector_passes_total")
		return passes > 0, ""
	})
	fmt.Printf("the collector has made %.0f passes after %.0f s\n", passes, time.Since(began).Seconds())
	load.Sleep(ctx, freeWithin)
	return errors.Join(err, ctx.Err())
}

// compareIdleCost measures both stores at the same time, so that a busy machine affects them alike.
func compareIdleCost(ctx context.Context, full, empty *store, duration time.Duration) error {
	var used [2]struct{ routers, servers time.Duration }
	var err error
	addCPUTimes := func(sign time.Duration) {
		for i, st := range []*store{full, empty} {
			routers, routersErr := sumCPUTime(st.Routers)
			servers, serversErr := sumCPUTime(st.Servers)
			used[i].routers += sign * routers
			used[i].servers += sign * servers
			err = errors.Join(err, st.CheckRunning(), routersErr, serversErr)
		}
	}
	addCPUTimes(-1)
	load.Sleep(ctx, duration)
	if addCPUTimes(1); err != nil || ctx.Err() != nil {
		return errors.Join(err, ctx.Err())
	}
	ratio := float64(used[0].routers+used[0].servers) / float64(max(used[1].routers+used[1].servers, testbed.Tick))
	fmt.Printf("CPU time of router+servers in %v: full %v+%v, empty %v+%v, ratio %.2f\n",
		duration, used[0].routers, used[0].servers, used[1].routers, used[1].servers, ratio)
	if ratio > maxIdleCost {
		return fmt.Errorf("the idle store uses %.2f times the CPU time of an empty one; the limit is %d", ratio, maxIdleCost)
	}
	return nil
}

func sumCPUTime(programs []*testbed.Program) (sum time.Duration, err error) {
	for _, p := range programs {
		used, err := p.CPUTime()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}
