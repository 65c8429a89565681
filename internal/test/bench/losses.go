//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/chart"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	lossQueue     = "queue:default"
	isolationTime = 500 * time.Millisecond
)

// crash is a fault of the subcommand "losses".
type crash struct {
	name    string
	proxied bool
	inject  func(ctx context.Context, t *targets.Target, leaderHost int) error
}

var crashes = []crash{
	{
		name: fmt.Sprintf("The leader is cut off from the other nodes for %g s, then killed", isolationTime.Seconds()), proxied: true,
		inject: func(ctx context.Context, t *targets.Target, leaderHost int) error {
			t.Isolate(leaderHost)
			defer t.KillHost(leaderHost)
			return sleep(ctx, isolationTime)
		},
	},
	{name: "All nodes are killed and restarted", inject: func(_ context.Context, t *targets.Target, _ int) error {
		return t.RestartAll()
	}},
	{name: "The leader is killed", inject: func(_ context.Context, t *targets.Target, leaderHost int) error {
		t.KillHost(leaderHost)
		return nil
	}},
}

// losses sums what the clients of one target have seen in the rounds of one crash.
type losses struct {
	writes, lostWrites int
	jobs               load.JobCounts
	lossyRounds        int
}

func (l *losses) add(writes, lostWrites int, jobs load.JobCounts) {
	l.writes += writes
	l.lostWrites += lostWrites
	l.jobs.Pushed += jobs.Pushed
	l.jobs.Lost += jobs.Lost
	l.jobs.Repeated += jobs.Repeated
	if lostWrites+jobs.Lost > 0 {
		l.lossyRounds++
	}
}

// lossFlags returns the flags of the subcommand "losses".
func lossFlags(s *settings) *flag.FlagSet {
	s.parties, s.reference, s.seconds = "store", "store", 1
	f := flag.NewFlagSet("bench", flag.ContinueOnError)
	f.IntVar(&s.rounds, "rounds", 10, "kills of each kind for each target")
	f.IntVar(&s.keys, "keys", 1000, "acknowledged writes before a kill")
	f.IntVar(&s.connections, "connections", 8, "writers, and as many workers")
	f.StringVar(&s.svg, "svg", "", "draw the chart into this `file`")
	s.addBinaryFlags(f)
	return f
}

// lossTargets returns the store, and then its peers.
func lossTargets(b testbed.Binaries) []targets.Kind {
	return []targets.Kind{
		targets.ThreeRouters("DistributedStorage", b),
		targets.RedisSentinel("Redis, by default"),
		targets.RedisSentinel("Redis, appendfsync always", "appendonly yes", "appendfsync always"),
	}
}

// measureLosses counts the acknowledged writes and jobs that each target loses in each kind of crash. It
// fails if the store loses any.
func measureLosses(ctx context.Context, s *settings, _ []targets.Kind, dir string) error {
	kinds := lossTargets(s.store)
	sums := make([][]losses, len(crashes)) // by crash and target
	for c := range sums {
		sums[c] = make([]losses, len(kinds))
	}
	for round := range s.rounds {
		fmt.Fprintf(os.Stderr, "round %d of %d\n", round+1, s.rounds)
		for c, crash := range crashes {
			for k, kind := range kinds {
				if err := s.runCrash(ctx, kind, crash, dir, &sums[c][k]); err != nil {
					return fmt.Errorf("%s; %s: %w", kind.Name, crash.name, err)
				}
			}
		}
	}
	printLosses(kinds, sums)
	fmt.Printf("\n%s, %s\n", time.Now().Format(time.DateOnly), describeMachine(dir))
	err := s.drawLosses(kinds, sums)
	if slices.ContainsFunc(sums, func(byTarget []losses) bool { return byTarget[0].lossyRounds > 0 }) {
		err = errors.Join(err, errors.New("the store has lost acknowledged writes or jobs"))
	}
	return err
}

// runCrash starts a new target, crashes it once under load, and adds the result to sum.
func (s *settings) runCrash(ctx context.Context, kind targets.Kind, c crash, dir string, sum *losses) (err error) {
	kind.Deployed, kind.Proxied = true, c.proxied
	t, err := kind.Start(ctx, dir)
	if err != nil {
		return err
	}
	keys, queue := &load.UniqueKeys{}, &load.PoppedQueue{Key: lossQueue}
	write := func(ctx context.Context) { keys.Write(ctx, t.FailoverClient()) }
	work := func(ctx context.Context) { queue.Work(ctx, t.FailoverClient()) }
	produce := func(ctx context.Context) { queue.Produce(ctx, t.FailoverClient()) }
	stopWorkers := load.Background(ctx, slices.Repeat([]func(context.Context){work}, s.connections)...)
	stopWriters := load.Background(ctx, append(slices.Repeat([]func(context.Context){write}, s.connections), produce)...)
	defer func() {
		err = errors.Join(err, t.Stop()) // first, to release clients that wait for a reply
		stopWriters()
		stopWorkers()
	}()

	if err := s.crashAndRecover(ctx, t, c, keys); err != nil {
		return err
	}
	stopWriters()
	db := t.FailoverClient()
	defer db.Close()
	var lostWrites int
	if err := testbed.Retry(ctx, testbed.WaitTimeout, "the queue is empty and the keys are read", func(ctx context.Context) (err error) {
		if err = load.CheckDrained(ctx, db, lossQueue); err == nil {
			lostWrites, err = keys.CountLost(ctx, db)
		}
		return err
	}); err != nil {
		return err
	}
	stopWorkers()
	sum.add(keys.Acknowledged(), lostWrites, queue.Count())
	return nil
}

// crashAndRecover lets the clients run, injects the crash, and waits until they write again.
func (s *settings) crashAndRecover(ctx context.Context, t *targets.Target, c crash, keys *load.UniqueKeys) error {
	if err := awaitWrites(ctx, keys, s.keys); err != nil {
		return err
	}
	leaderHost, err := t.LeaderHost(ctx)
	if err != nil {
		return err
	}
	if err := c.inject(ctx, t, leaderHost); err != nil {
		return err
	}
	// Each writer may still receive one reply from before the crash.
	return awaitWrites(ctx, keys, keys.Acknowledged()+10*s.connections)
}

func awaitWrites(ctx context.Context, keys *load.UniqueKeys, total int) error {
	return testbed.Until(ctx, testbed.WaitTimeout, fmt.Sprint(total, " writes are acknowledged"), func(context.Context) (bool, string) {
		return keys.Acknowledged() >= total, fmt.Sprint(keys.Acknowledged())
	})
}

func printLosses(kinds []targets.Kind, sums [][]losses) {
	fmt.Println("| Fault | Target | Writes | Lost | Jobs | Lost | Run twice | Kills with a loss |\n|---|---|--:|--:|--:|--:|--:|--:|")
	for c, crash := range crashes {
		for k, l := range sums[c] {
			fmt.Printf("| %s | %s |", crash.name, kinds[k].Name)
			for _, n := range []int{l.writes, l.lostWrites, l.jobs.Pushed, l.jobs.Lost, l.jobs.Repeated, l.lossyRounds} {
				fmt.Printf(" %s |", chart.Count(float64(n)))
			}
			fmt.Println()
		}
	}
}

func (s *settings) drawLosses(kinds []targets.Kind, sums [][]losses) error {
	if s.svg == "" {
		return nil
	}
	bars := chart.Bars{
		Title:    fmt.Sprintf("Acknowledged writes and jobs lost in %d kills of each kind, beside Redis with Sentinel", s.rounds),
		Groups:   make([]string, len(crashes)),
		Headings: map[int]string{},
	}
	for _, kind := range kinds {
		bars.Series = append(bars.Series, kind.Name)
	}
	for c, crash := range crashes {
		bars.Headings[c] = crash.name
	}
	collect := func(count func(losses) int) (byCrash [][]float64) {
		for _, byTarget := range sums {
			var values []float64
			for _, l := range byTarget {
				values = append(values, float64(count(l)))
			}
			byCrash = append(byCrash, values)
		}
		return byCrash
	}
	bars.Panels = []chart.Panel{
		{
			Title:  "Writes lost",
			Values: collect(func(l losses) int { return l.lostWrites }),
			Totals: collect(func(l losses) int { return l.writes }),
		},
		{
			Title:  "Jobs lost",
			Values: collect(func(l losses) int { return l.jobs.Lost }),
			Totals: collect(func(l losses) int { return l.jobs.Pushed }),
		},
		{Title: "Jobs run twice", Values: collect(func(l losses) int { return l.jobs.Repeated })},
	}
	svg, err := bars.SVG()
	if err != nil {
		return err
	}
	return os.WriteFile(s.svg, svg, 0o644)
}
