package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/alecthomas/kong"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	sampleEvery = 10 * time.Second
	// controlRounds of controlRound each compare the p99 of a store with that of a fresh one.
	controlRounds = 15
	controlRound  = 2 * time.Second
)

type settings struct {
	Phases []string `help:"What to run, in this order: any of ${enum}." enum:"steady,sessions,operations,idle,image" default:"steady"`

	Duration time.Duration `help:"How long the steady load runs. Memory and disk trends need at least 20 minutes." default:"60m"`
	Failover time.Duration `help:"Time between failovers." default:"2m"`
	Rate     int           `help:"Commands per second for each store." default:"600"`
	Bin      string        `help:"Directory with the binaries router, server and dsctl. By default they are built." type:"existingdir"`
	Report   string        `help:"Directory for samples and logs." default:"chaos-report/soak" type:"path"`

	Collections int           `help:"Number of live collections in the phases sessions, operations and idle." default:"100000"`
	Sessions    time.Duration `help:"How long the phase sessions runs. Its trends need at least 15 minutes." default:"20m"`
	Outage      time.Duration `help:"How long the first leader's host is down. The default is a quarter of --sessions."`
	Turnover    time.Duration `help:"Time in which every collection is replaced once. The default is a fifth of --sessions."`
	Idle        time.Duration `help:"How long the phase idle measures CPU time." default:"2m"`

	Image time.Duration `help:"How long the phase image runs at least." default:"20m"`
}

// Validate is called by kong.
func (s *settings) Validate() error {
	if s.Duration < sampleEvery || s.Failover <= 0 || s.Rate <= 0 {
		return fmt.Errorf("--duration must be at least %v, and --failover and --rate must be positive", sampleEvery)
	}
	s.Outage, s.Turnover = cmp.Or(s.Outage, s.Sessions/4), cmp.Or(s.Turnover, s.Sessions/5)
	switch {
	case s.Collections < minCollections:
		return fmt.Errorf("--collections must be at least %d", minCollections)
	case s.Sessions < sampleEvery || s.Idle <= 0 || s.Image <= 0 || s.Turnover < time.Second:
		return fmt.Errorf("--sessions must be at least %v, --turnover at least 1s, and --idle and --image positive", sampleEvery)
	case s.Outage <= 0 || s.Outage > s.Sessions/2:
		return errors.New("--outage must be positive, and at most half of --sessions")
	}
	return nil
}

func main() {
	var s settings
	kong.Parse(&s, kong.Name("soak"), kong.Description("Fails if the resource use or latency of a store under steady load keeps growing."))
	if err := testbed.WithBinaries(s.Bin, s.run); err != nil {
		fmt.Printf("\nFAILED: %v\n", err)
		os.Exit(1)
	}
	fmt.Println("\npassed")
}

// run runs the selected phases. A phase that fails does not stop the later ones.
func (s *settings) run(ctx context.Context, binaries testbed.Binaries, dir string) (err error) {
	phases := map[string]func(context.Context, testbed.Binaries, string) error{
		"steady": s.runSteady, "sessions": s.runSessions, "operations": s.runOperations, "idle": s.runIdle,
		"image": s.runImage,
	}
	for _, name := range s.Phases {
		if ctx.Err() != nil {
			return errors.Join(err, ctx.Err())
		}
		fmt.Printf("\n== %s\n", name)
		volumes, dirErr := os.MkdirTemp(dir, name+"-")
		if dirErr != nil {
			return errors.Join(err, dirErr)
		}
		if failure := phases[name](ctx, binaries, volumes); failure != nil {
			fmt.Printf("the phase %s failed\n", name)
			err = errors.Join(err, fmt.Errorf("%s: %w", name, failure))
		}
		err = errors.Join(err, os.RemoveAll(volumes))
	}
	return err
}

func (s *settings) runSteady(ctx context.Context, binaries testbed.Binaries, dir string) (err error) {
	var stores []*store
	for _, routers := range []int{1, 3} {
		st, startErr := startStore(ctx, binaries, dir, routers, s.Rate)
		if startErr != nil {
			return startErr
		}
		defer func() { st.close(); err = errors.Join(err, st.save(s.Report)) }()
		stores = append(stores, st)
	}
	fmt.Printf("soaking for %v; figures are routers+servers; samples and logs go to %s\n", s.Duration, s.Report)
	all, soaking := errgroup.WithContext(ctx)
	var comparing sync.Mutex // one control runs at a time; it also guards trends
	var trends error
	for _, st := range stores {
		inject := func(ctx context.Context, r *robustness.Run) error {
			if err := s.soak(ctx, st); err != nil {
				return err
			}
			r.StopLoad() // the control does not have it
			comparing.Lock()
			defer comparing.Unlock()
			aged, fresh, err := s.measureControl(ctx, st, binaries, dir)
			if err != nil {
				return err
			}
			for _, failure := range st.checkTrends(os.Stdout, s.Duration, aged, fresh) {
				trends = errors.Join(trends, st.nameError(errors.New(failure)))
			}
			return nil
		}
		all.Go(func() error { return st.nameError(st.runScenario(soaking, time.Second, inject)) })
	}
	err = all.Wait()
	return errors.Join(err, trends)
}

func (s *store) nameError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", s.name, err)
}

// soak watches a store for the duration of the run. It returns early if a hard limit is passed.
func (s *settings) soak(ctx context.Context, st *store) error {
	began := time.Now()
	nextSample, nextFailover, nextLine := time.Duration(0), s.Failover, time.Minute
	for load.Sleep(ctx, time.Second) {
		at := time.Since(began)
		if err := st.checkLimits(); err != nil {
			return fmt.Errorf("after %v: %w", at.Round(time.Second), err)
		}
		if at >= nextSample || at >= s.Duration {
			st.sample(ctx, at)
			nextSample = at.Truncate(sampleEvery) + sampleEvery
		}
		if at >= nextLine {
			fmt.Printf("%3.0f min  %s\n", at.Minutes(), st.describe())
			nextLine += time.Minute
		}
		if at >= s.Duration {
			return nil
		}
		if at >= nextFailover {
			if err := st.failOver(ctx); err != nil {
				return err
			}
			nextFailover += s.Failover
		}
	}
	return ctx.Err()
}

// measureControl runs a fresh store beside an aged one, and returns the median p99 of each. It stops the load
// of both.
func (s *settings) measureControl(ctx context.Context, st *store, b testbed.Binaries, dir string) (aged, fresh float64, err error) {
	defer st.stopLoad()
	control, err := startStore(ctx, b, dir, len(st.Routers), s.Rate)
	if err != nil {
		return 0, 0, err
	}
	defer control.close()
	st.tally.takeP99()
	var p99 [2][]float64
	for range controlRounds {
		if !load.Sleep(ctx, controlRound) {
			return 0, 0, ctx.Err()
		}
		for i, one := range []*store{st, control} {
			if value, ok := one.tally.takeP99(); ok {
				p99[i] = append(p99[i], value)
			}
		}
	}
	if len(p99[0]) == 0 || len(p99[1]) == 0 {
		return 0, 0, errors.New("the store or its control served no command while their latencies were compared")
	}
	return quantile(p99[0], 0.5), quantile(p99[1], 0.5), st.checkLimits()
}
