package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
	"github.com/distributedstorage/ds/internal/test/testbed/faultproxy"
)

const (
	// recoveryLimit is the time that a healed store has to recover fully, on the checker's clock.
	recoveryLimit = 15 * time.Second
	// refillLimit replaces recoveryLimit after a wipe.
	refillLimit = 30 * time.Second
	// maxExtraRounds bounds the rounds added after the duration, for kinds of fault that were always
	// skipped.
	maxExtraRounds = 20
)

// run is one run of the scenario.
type run struct {
	*settings
	*cluster
	kinds []kind
	out   io.Writer
	began time.Time
	watch *watcher
	bank  *load.Bank
	tally *tally

	absent       *node  // the server for which a backlog is kept
	voteRegained func() // ends the impairment of a wiped router
	baseRules    faultproxy.Rules

	failOnce sync.Once
	failure  error
	abort    context.CancelFunc
}

func (r *run) logf(format string, args ...any) {
	now := time.Now()
	fmt.Fprintf(r.out, "%s %6.1f  %s\n", now.UTC().Format("15:04:05.000"), now.Sub(r.began).Seconds(), fmt.Sprintf(format, args...))
}

// fail ends the run with its first error. It saves the state of the processes while the faults are still
// active.
func (r *run) fail(err error) {
	if err == nil {
		return
	}
	r.failOnce.Do(func() {
		if r.failure = err; !errors.Is(err, context.Canceled) {
			r.logf("%v", err)
			r.saveEvidence()
		}
		r.abort()
	})
}

// execute starts the store and runs the scenario on it.
func (r *run) execute(ctx context.Context) error {
	ctx, r.abort = context.WithCancel(ctx)
	defer r.abort()
	if r.fail(r.prepare(ctx)); r.failure != nil {
		return r.failure
	}
	_, err := robustness.Scenario{
		Store:           robustness.Local{Processes: r.Processes},
		Fault:           robustness.Fault{Available: r.dropUnsupported, Inject: r.injectRounds},
		Registers:       load.Options{Seed: r.Seed, Workers: 6, Rate: 25, HotKeys: 100, ReadOnly: 20, Databases: 2, MaxValue: 1024},
		Traffic:         load.Traffic{Backlog: 2000, Pause: max(r.Pause, time.Millisecond)},
		MinAcknowledged: 0.1,
		Logf:            r.logf,
	}.Run(ctx)
	r.fail(errors.Join(err, r.watch.missing))
	return r.failure
}

// prepare starts the store, writes the keys that the watcher reads, and waits until the probes pass.
func (r *run) prepare(ctx context.Context) error {
	if err := r.StartInSync(ctx); err != nil {
		return err
	}
	db := load.Client(r.Clients(), probeDatabase)
	defer db.Close()
	var pairs []any
	for n := range int64(probeKeys) {
		pairs = append(pairs, probeKey(n), n)
	}
	err := testbed.Retry(ctx, testbed.WaitTimeout, "the first keys are written", func(ctx context.Context) error {
		return errors.Join(db.MSet(ctx, pairs...).Err(), r.checkRecovered(ctx))
	})
	if err != nil {
		return errors.Join(err, r.CheckRunning())
	}
	return errors.Join(testbed.WaitConverged(ctx, db, time.Time{}, testbed.WaitTimeout), r.watch.awaitProbes(ctx))
}

// injectRounds runs the sequences and the rounds under the watcher. Then the last resize must end, a backup must
// succeed, and the archive must be right.
func (r *run) injectRounds(ctx context.Context, scenario *robustness.Run) error {
	_, first, err := r.awaitPoint(ctx)
	if err != nil {
		return err
	}
	r.bank, r.began = scenario.Bank, time.Now()
	r.logf("seed %d, faults %v", r.Seed, r.kinds)
	stopWatching := load.Background(ctx, func(ctx context.Context) { r.watch.watch(ctx, r.fail) })
	jobs := &load.Conveyor{Traffic: scenario.Traffic}
	stopJobs := load.Background(ctx, func(ctx context.Context) { jobs.Run(ctx, r.Clients()) })
	r.fail(r.runSequences(ctx, scenario))
	stopDisturbing := load.Background(ctx, r.disturbArchive)
	r.fail(r.runRounds(ctx))
	stopDisturbing()
	stopWatching()
	stopJobs()
	db := load.Client(r.Clients(), 0)
	defer db.Close()
	if err := testbed.WaitRebalanced(ctx, db, 0, 4*time.Minute); err != nil {
		return fmt.Errorf("CONV: %w", err)
	}
	if err := r.backUp(ctx, r.nodes[0], testbed.WaitTimeout); err != nil {
		return fmt.Errorf("RECOVERY: the healed store cannot be backed up: %w", err)
	}
	return r.checkArchive(ctx, first, jobs)
}

func (r *run) runRounds(ctx context.Context) error {
	kinds := slices.DeleteFunc(slices.Clone(r.kinds), isSequence)
	if len(kinds) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	plan, began := newPlanner(r.Seed, kinds), time.Now()
	for extra := 0; ; {
		missing := slices.DeleteFunc(slices.Clone(kinds), r.tally.wasApplied)
		if time.Since(began) >= r.Duration {
			if len(missing) == 0 {
				return nil
			}
			if extra++; extra > maxExtraRounds {
				return fmt.Errorf("INCONCLUSIVE: these kinds of fault were never applied: %v", missing)
			}
			plan = newPlanner(r.Seed+uint64(extra), missing)
		}
		if err := r.runRound(ctx, plan.nextRound()); err != nil {
			return err
		}
	}
}

// runRound injects overlapping faults and waits for full recovery. Every round therefore begins with three
// voters, and no volume is wiped while another router is still being refilled.
func (r *run) runRound(ctx context.Context, round []fault) (err error) {
	clearBacklog := func() error { return nil }
	if hasKind(round, wipe) {
		if clearBacklog, err = r.buildBacklog(ctx, r.nodes[routers+round[0].variant%testbed.Servers]); err != nil {
			return err
		}
		if err := r.awaitRecovered(ctx); err != nil {
			return err
		}
		r.setBaseRate(slowRate) // a snapshot must wait for the network, as it does between hosts
		defer r.setBaseRate(0)
	}
	r.logf("router-%d leads", r.watch.leader.Load())
	var faults sync.WaitGroup
	for _, f := range round {
		faults.Go(func() {
			if load.Sleep(ctx, f.after) {
				r.tally.countFault(f.kind, r.inject(ctx, f))
			}
		})
	}
	faults.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = r.finishRound(ctx)
	if err != nil {
		return err
	}
	return clearBacklog()
}

// finishRound waits for full recovery after all faults have ended.
func (r *run) finishRound(ctx context.Context) error {
	r.logf("healed")
	if err := r.awaitRecovered(ctx); err != nil {
		return err
	}
	if r.voteRegained != nil {
		r.voteRegained()
		r.voteRegained = nil
	}
	for _, n := range r.nodes {
		r.allowExit(n, false)
	}
	return nil
}

func (r *run) awaitRecovered(ctx context.Context) error {
	return r.await(ctx, "RECOVERY: every router serves and has its vote, and every server is connected", r.checkRecovered)
}

// await repeats an attempt until it succeeds, and meanwhile restarts processes as a supervisor would.
func (r *run) await(ctx context.Context, goal string, attempt func(context.Context) error) error {
	allowed := recoveryLimit
	if r.voteRegained != nil {
		allowed = refillLimit
	}
	return testbed.Retry(ctx, allowed, goal, func(context.Context) error {
		r.fail(r.restartExited(ctx))
		return attempt(ctx)
	})
}

// restartExited starts processes that have exited for lack of disk space or descriptors. Any other exit
// fails the run, and so does a panic.
func (r *run) restartExited(ctx context.Context) error {
	for _, n := range r.nodes {
		if _, down := r.findPid(n); down == nil || n == r.absent {
			continue
		}
		if _, err := n.WaitForLog(ctx, "[running]:"); err == nil || !n.mayExit {
			return fmt.Errorf("CRASH: %s has exited:\n%s", n.Name, n.Tail(5))
		}
		r.logf("%s has exited, and is restarted: %.300s", n.Name, n.Tail(1))
		r.tally.countEvent("exits for lack of disk space or descriptors")
		if err := r.restartNode(ctx, n); err != nil {
			return err
		}
	}
	return nil
}
