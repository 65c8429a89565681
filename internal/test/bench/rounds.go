//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/load"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// run measures all rows, with empty targets for each value size. On failure, the result holds the completed
// rounds.
func (s *settings) run(ctx context.Context, kinds []targets.Kind, dir string) (*results.Run, error) {
	result := &results.Run{Machine: describeMachine(dir), Began: time.Now(), Reference: s.reference}
	for _, size := range sizes {
		var rows []workload
		for _, r := range rowsOf(size, s.rows) {
			rows = append(rows, r.workload(s))
		}
		if len(rows) == 0 {
			continue
		}
		if err := s.measureWorkloads(ctx, result, kinds, rows, size, dir); err != nil {
			return result, err
		}
	}
	if len(result.Turns) == 0 {
		return result, fmt.Errorf("no row matches %q", s.rows)
	}
	return result, nil
}

// loadedTarget is a target with its measured footprint per key.
type loadedTarget struct {
	*targets.Target
	memory, disk float64 // bytes
}

// workload is one row of a table.
type workload struct {
	name        string
	reference   string // the only Redis that is measured, and that ratios are relative to; empty for -reference
	connections int
	work        load.Work
	setup       load.Work // runs once before the rounds, if it has an operation
}

// runsOn reports whether the workload is measured on a target.
func (w *workload) runsOn(name string) bool {
	return w.reference == "" || name == w.reference || name != durableRedis && name != plainRedis
}

// measureWorkloads starts the targets, fills them with values of one size, and measures all rounds.
func (s *settings) measureWorkloads(ctx context.Context, result *results.Run, kinds []targets.Kind, rows []workload, size int, dir string) (err error) {
	var all []*loadedTarget
	defer func() {
		for _, c := range all {
			err = errors.Join(err, c.Stop())
		}
	}()
	for _, k := range kinds {
		p, err := k.Start(ctx, dir)
		if err != nil {
			return err
		}
		c := &loadedTarget{Target: p}
		all = append(all, c)
		if s.away {
			p.Remove(victim)
		}
		if err := s.fill(c, size); err != nil {
			return fmt.Errorf("filling %s: %w", k.Name, err)
		}
		for _, r := range rows {
			if r.setup.Operation == nil || !r.runsOn(k.Name) {
				continue
			}
			if _, err := load.Run(load.Plan{Addr: c.Addr, Connections: 1, Work: r.setup}); err != nil {
				return fmt.Errorf("preparing %s for %s: %w", k.Name, r.name, err)
			}
		}
	}
	for round := range s.rounds {
		var finished []results.Turn
		order := rand.New(rand.NewPCG(uint64(round), 0)) // differs by round, but not by run
		for _, r := range rows {
			fmt.Fprintf(os.Stderr, "\rround %d of %d: %-16s", round+1, s.rounds, r.name)
			for _, i := range order.Perm(len(all)) {
				if ctx.Err() != nil {
					return ctx.Err()
				}
				if !r.runsOn(all[i].Name) {
					continue
				}
				t, err := s.turn(all[i], r)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", all[i].Name, r.name, err)
				}
				t.Round = round
				finished = append(finished, t)
			}
		}
		result.Turns = append(result.Turns, finished...)
	}
	fmt.Fprintln(os.Stderr)
	return nil
}

// fill writes each key once, and measures the memory and disk used per key.
func (s *settings) fill(c *loadedTarget, size int) error {
	memory, err := c.Memory()
	if err != nil {
		return err
	}
	disk, err := c.Disk()
	if err != nil {
		return err
	}
	if _, err := load.Run(load.Plan{Addr: c.Addr, Connections: s.connections, Work: row{"SET", size, 16}.work(s, c.Confirm)}); err != nil {
		return err
	}
	memoryFull, err := c.Memory()
	if err != nil {
		return err
	}
	diskFull, err := c.Disk()
	c.memory, c.disk = float64(memoryFull-memory)/float64(s.keys), float64(diskFull-disk)/float64(s.keys)
	return err
}

// turn measures one target on one row, after a warm-up of a tenth of the duration.
func (s *settings) turn(c *loadedTarget, r workload) (t results.Turn, err error) {
	length := time.Duration(s.seconds * float64(time.Second))
	r.work.Then = c.Confirm
	plan := load.Plan{Addr: c.Addr, Connections: r.connections, Work: r.work, For: length / 10, Rate: s.rate}
	if _, err := load.Run(plan); err != nil {
		return t, err
	}
	before, err := sampleCPU(c.Target)
	if err != nil {
		return t, err
	}
	plan.For = length
	o, err := load.Run(plan)
	if err != nil {
		return t, err
	}
	after, err := sampleCPU(c.Target)
	micros := func(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }
	return results.Turn{
		Row: r.name, Party: c.Name, Reference: r.reference,
		PerSecond: float64(o.Commands) / o.Took.Seconds(), CPU: micros(after.target-before.target) / float64(o.Commands),
		Half: micros(o.Quantile(0.5)), Most99: micros(o.Quantile(0.99)), Most999: micros(o.Quantile(0.999)), Longest: micros(o.Quantile(1)),
		Memory: c.memory, Disk: c.disk, Others: after.others(before),
	}, err
}
