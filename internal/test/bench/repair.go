//go:build linux

package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// halfRatePlan measures the maximum rate of a command, and returns a plan for half of it.
func (s *faultRig) halfRatePlan(command string) (load.Plan, error) {
	p := s.plan(command)
	full, err := measureLoad("maximum rate", p, 5*time.Second)
	if err != nil {
		return p, err
	}
	p.Rate = float64(len(full.Latencies)) / full.Took.Seconds() / 2
	_, err = measureLoad("half that rate, before", p, 5*time.Second)
	return p, err
}

// fill writes enough keys for server 0, which holds two thirds of them, to have -keys replicas.
func (s *faultRig) fill() error {
	p := s.plan("SET")
	p.Keys = s.keys * 3 / 2
	_, err := load.Run(p)
	return err
}

// measureReplay writes keys while server 0 is down, and times their early correction (hinted handoff) under
// load.
func measureReplay(ctx context.Context, s *faultRig) error {
	p, err := s.halfRatePlan("MIX")
	if err != nil {
		return err
	}
	if err := s.killServer0(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := s.fill(); err != nil {
		return err
	}
	list, err := testbed.QueryServers(ctx, s.admin)
	if err != nil {
		return err
	}
	fmt.Printf("%d hints for values of %d B, written in %.1f s\n", list[0].Owed, s.value, time.Since(began).Seconds())
	return s.restartUnderLoad(ctx, p, "caught up", func(s client.Server) bool { return s.State == client.InSync || s.Owed < loadKeys })
}

// measureRefill wipes server 0, and times its refill under load.
func measureRefill(ctx context.Context, s *faultRig) error {
	p, err := s.halfRatePlan("SET")
	if err != nil {
		return err
	}
	if err := s.fill(); err != nil {
		return err
	}
	if err := s.killServer0(ctx); err != nil {
		return err
	}
	if err := os.RemoveAll(s.Servers[0].Dir); err != nil {
		return err
	}
	fmt.Printf("server 0 held about %d keys and is empty now; clients only write\n", s.keys)
	return s.restartUnderLoad(ctx, p, "refilled", func(s client.Server) bool { return s.State == client.InSync })
}

// restartUnderLoad starts server 0 under load, and waits until it has caught up.
func (s *faultRig) restartUnderLoad(ctx context.Context, p load.Plan, label string, done func(client.Server) bool) error {
	if _, err := measureLoad("half that rate, server down", p, 2*time.Second); err != nil {
		return err
	}
	began := time.Now()
	err := measureDuring("half that rate, during", p, func() error {
		if err := s.Servers[0].Start(); err != nil {
			return err
		}
		err := testbed.Until(ctx, 20*time.Minute, "server 0 is "+label, func(ctx context.Context) (bool, string) {
			list, err := testbed.QueryServers(ctx, s.admin)
			return err == nil && list[0].State != client.Away && done(list[0]), fmt.Sprint(list, err)
		})
		fmt.Printf("%s in %.1f s\n", label, time.Since(began).Seconds())
		return err
	})
	if err != nil {
		return err
	}
	if err := testbed.WaitInSync(ctx, s.admin, testbed.Servers, 5*time.Minute); err != nil {
		return err
	}
	fmt.Printf("in sync after %.1f s\n", time.Since(began).Seconds())
	_, err = measureLoad("half that rate, after", p, 3*time.Second)
	return err
}
