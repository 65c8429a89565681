package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	imageMiB = 128
	// A run of any length has this many batches of each kind, so that the tables fill in its first half.
	imageBatches = 3000
	// trackedKeys and uniqueScripts are the sizes of a batch.
	trackedKeys, uniqueScripts = 1000, 100

	// probe is what Compose files and charts run in the container. It prints the number of processes.
	probe     = "redis-cli ping >/dev/null && ds-healthcheck >/dev/null && set -- /proc/[0-9]* && echo $#"
	processes = "processes"
)

var processTolerance = tolerance{time.Minute, 3, 0}

// runImage runs the store's binary in the one-container image.
func (s *settings) runImage(ctx context.Context, b testbed.Binaries, _ string) (err error) {
	container, err := testbed.NewStandalone(ctx, testbed.StandaloneConfig{MiB: imageMiB, Dsctl: b.Dsctl})
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			fmt.Print(container.ReadLog(ctx, 20))
		}
		err = errors.Join(err, container.Destroy(ctx))
	}()
	if err := container.Start(ctx); err != nil {
		return err
	}
	st := &store{name: "image", series: map[string][]point{}}
	began := time.Now()
	if err := errors.Join(s.loadImage(container, st), container.AwaitServing(ctx)); err != nil {
		return fmt.Errorf("after %v: %w", time.Since(began).Round(time.Second), err)
	}
	return st.checkImage(time.Since(began))
}

// loadImage runs the clients and the probes until all batches are done.
func (s *settings) loadImage(container *testbed.Standalone, st *store) error {
	ctx, stop := context.WithCancel(container.Running)
	defer stop()
	all, ctx := errgroup.WithContext(ctx)
	for n := range clients {
		all.Go(func() error {
			runClient(ctx, container.Clients, n, clients*time.Second/time.Duration(s.Rate), &st.tally)
			return nil
		})
	}
	all.Go(func() error { return st.probeImage(ctx, container) })
	all.Go(func() error {
		err := fillTables(ctx, container.Clients, s.Image)
		if err == nil {
			stop()
		}
		return err
	})
	return all.Wait()
}

// fillTables reads ever new keys with client tracking, and runs ever new scripts.
func fillTables(ctx context.Context, address string, duration time.Duration) error {
	db := load.PatientClient(address, 0)
	defer db.Close()
	defer context.AfterFunc(ctx, func() { db.Close() })()
	began, text := time.Now(), strings.Repeat("x", 1000)
	for batch := range imageBatches {
		load.Sleep(ctx, duration/imageBatches*time.Duration(batch)-time.Since(began))
		_, err := db.Pipelined(ctx, func(p redis.Pipeliner) error {
			p.Do(ctx, "CLIENT", "TRACKING", "ON") // the library has other connections for pipelines
			for i := range trackedKeys {
				p.Exists(ctx, fmt.Sprintf("revoked:%012d", batch*trackedKeys+i))
			}
			for i := range uniqueScripts {
				p.Eval(ctx, fmt.Sprintf("return #'%s' + %d", text, batch*uniqueScripts+i), nil)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("batch %d of tracked keys and scripts: %w", batch, err)
		}
	}
	return nil
}

// probeImage runs the probe and samples the resources once a second, until ctx ends.
func (s *store) probeImage(ctx context.Context, container *testbed.Standalone) error {
	for began := time.Now(); load.Sleep(ctx, time.Second); {
		out, err := container.RunShell(context.WithoutCancel(ctx), probe)
		if err != nil {
			return err
		}
		count, err := strconv.ParseFloat(strings.TrimSpace(out), 64)
		if err != nil {
			return err
		}
		at := time.Since(began)
		s.series[processes] = append(s.series[processes], point{at, count})
		metrics, _ := testbed.ScrapeMetrics(ctx, container.Ops) // checkSeries counts the missing samples
		for _, r := range resources {
			if value, ok := metrics[r.metric]; ok {
				s.series[r.name] = append(s.series[r.name], point{at, value / r.unit})
			}
		}
	}
	return nil
}

// checkImage prints the trends, and returns the failures. No warm-up lasts longer than half of the run.
func (s *store) checkImage(elapsed time.Duration) (err error) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	check := func(name string, t tolerance) {
		t.warmUp = min(t.warmUp, elapsed/2)
		for _, failure := range s.checkSeries(table, name, detectTrend(s.series[name], t), elapsed) {
			err = errors.Join(err, errors.New(failure))
		}
	}
	fmt.Fprintf(table, "%s\tearly\tmiddle\tlate\t\n", s.name)
	for _, r := range resources {
		if r.metric != diskBytes {
			check(r.name, r.tolerance)
		}
	}
	check(processes, processTolerance)
	fmt.Fprintf(table, "%d commands served and %d probes in %v\n", s.tally.served, len(s.series[processes]), elapsed.Round(time.Second))
	if s.tally.failed > 0 {
		err = errors.Join(err, fmt.Errorf("%d commands failed; the last error: %w", s.tally.failed, s.tally.lastError))
	}
	return err
}
