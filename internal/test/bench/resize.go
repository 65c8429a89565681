//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	judged "github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// resizeStep is one change of the cluster size or replication factor.
type resizeStep struct {
	target  string
	servers int  // running during the step
	killed  int  // server killed halfway through, and restarted a second later
	lost    bool // instead, kill it first and permanently
}

var resizeSteps = []resizeStep{
	{"4", 4, 1, false}, {"10", 10, 7, false}, {"3", 10, 0, false},
	{"3 DUPLICATION 2", 3, 2, false}, {"3 DUPLICATION 1", 3, 1, false}, {"3 WITHOUT 2", 3, 2, true},
}

// measureResize runs the resizeSteps. Timed clients send 5,000 commands per second, half of them writes,
// and any error aborts the benchmark. The workloads of package robustness run beside them.
func measureResize(ctx context.Context, s *faultRig) error {
	for _, p := range s.Servers { // bypass the proxy, which would be the bottleneck with ten links
		p.SetFlag("--router", s.Router.Flag("--servers"))
		if err := errors.Join(p.Stop(), p.Start(), s.awaitInSync(ctx)); err != nil {
			return err
		}
	}
	all := s.plan("SET")
	all.Keys = s.keys
	if _, err := load.Run(all); err != nil {
		return err
	}
	timed := all
	timed.Command, timed.Connections, timed.Depth, timed.Rate = "MIX", 50, 2, 2500
	all.Command = "GET"
	_, err := robustness.Scenario{
		Store:     robustness.Local{Processes: s.Processes},
		Registers: judged.Options{Workers: 4, Rate: 50, HotKeys: 200, Databases: 1, MaxValue: s.value},
		Traffic:   judged.Traffic{Backlog: 2000, Pause: 250 * time.Millisecond},
		Logf:      func(format string, args ...any) { fmt.Printf(format+"\n", args...) },
		Fault: robustness.Fault{Inject: func(ctx context.Context, _ *robustness.Run) error {
			for _, to := range resizeSteps {
				if err := s.resize(ctx, timed, to); err != nil {
					return err
				}
			}
			_, err := load.Run(all)
			return err
		}},
	}.Run(ctx)
	if err == nil {
		fmt.Printf("all %d keys are present; no lost writes, no stale reads\n", s.keys)
	}
	return err
}

func (s *faultRig) resize(ctx context.Context, p load.Plan, to resizeStep) error {
	if err := errors.Join(s.Grow(to.servers), testbed.WaitInSync(ctx, s.admin, to.servers, time.Minute)); err != nil {
		return err
	}
	for _, spare := range s.Servers[to.servers:] {
		spare.Kill()
	}
	if _, err := measureLoad("before "+to.target, p, 10*time.Second); err != nil {
		return err
	}
	return measureDuring("meanwhile", p, func() error {
		victim, began := s.Servers[to.killed], time.Now()
		if to.lost {
			victim.Kill()
			s.Servers = s.Servers[:to.killed]
		}
		planned, err := testbed.Resize(ctx, s.admin, to.target)
		if err == nil && !to.lost {
			err = testbed.WaitRebalanced(ctx, s.admin, planned.Left/2, time.Hour)
			victim.Kill()
			err = errors.Join(err, sleep(ctx, time.Second), victim.Start())
		}
		if err := errors.Join(err, testbed.WaitRebalanced(ctx, s.admin, 0, time.Hour)); err != nil {
			return err
		}
		end, err := testbed.Resize(ctx, s.admin, "")
		fmt.Printf("%d replicas moved in %.1f s, %d planned\n", end.Done, time.Since(began).Seconds(), planned.Left)
		return err
	})
}
