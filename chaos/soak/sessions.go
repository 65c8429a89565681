package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// sessionsWarmUp includes the outage, and the time in which the restarted processes fill their caches.
	sessionsWarmUp = 10 * time.Minute
	// minPace is the share of the scheduled renewals that the store must serve.
	minPace = 0.9
)

// sessionRun watches a store under churn.
type sessionRun struct {
	churn
	balance       balance // the latest
	used, maxUsed int     // used_memory
	evicted       int     // the highest count of any leader
	wrongMemory   finding
	outageGarbage int
}

func (s *settings) runSessions(ctx context.Context, b testbed.Binaries, dir string) error {
	return s.withFilledStore(ctx, b, dir, "sessions", 3, drawSlots(s.Collections, 1), func(f *filledStore) error {
		r := &sessionRun{churn: churn{filledStore: f, collections: s.Collections, turnover: s.Turnover}}
		fmt.Printf("replacing each collection every %v for %v; maxmemory is %.1f MiB\n", s.Turnover, s.Sessions, toMiB(2*f.baseline))
		pause := max(time.Second, 4*s.Sessions/time.Duration(s.Collections)) // the stream adds 1 % to the data
		return f.runScenario(ctx, pause, func(ctx context.Context, _ *robustness.Run) error {
			r.start(ctx)
			if err := r.watch(ctx, s.Sessions, s.Outage); err != nil {
				return errors.Join(err, r.checkFindings())
			}
			due := r.countDue()
			r.stopLoad()
			return errors.Join(r.checkLoad(due), r.checkFindings(), r.checkFlat(s.Sessions), r.checkContents(ctx))
		})
	})
}

// watch samples the store, and takes a host away after a tenth of the run. It returns early if a hard limit
// is passed.
func (r *sessionRun) watch(ctx context.Context, duration, outage time.Duration) (err error) {
	var nextSample, nextLine time.Duration
	for err == nil && load.Sleep(ctx, time.Second) {
		at := time.Since(r.began)
		if err := r.checkLimits(); err != nil {
			return fmt.Errorf("after %v: %w", at.Round(time.Second), err)
		}
		r.observeMemory(ctx)
		if at >= nextSample {
			r.sample(ctx, at)
			nextSample = at.Truncate(sampleEvery) + sampleEvery
		}
		if at >= nextLine {
			r.printProgress(at)
			nextLine += max(duration/20, sampleEvery)
		}
		switch {
		case r.killedAt.Load() == nil && at >= duration/10:
			err = r.killHost(ctx)
		case r.killed != nil && at >= duration/10+outage:
			err = r.restartHost()
		case r.killed == nil && at >= duration:
			return testbed.WaitInSync(ctx, r.db, testbed.Servers, waitTimeout)
		}
	}
	return errors.Join(err, ctx.Err())
}

func (r *sessionRun) printProgress(at time.Duration) {
	state := r.describe()
	if r.killed != nil { // resources are not sampled meanwhile
		state = "a host is down"
	}
	fmt.Printf("%5.0f s  %s, live %.1f MiB, used_memory %.1f MiB, %d evicted\n",
		at.Seconds(), state, toMiB(r.toUsed(r.balance.live)), toMiB(r.used), r.evicted)
}

// toUsed converts bytes of members to the unit of used_memory, which includes keys and the structure of pages.
func (r *sessionRun) toUsed(size int) int { return int(float64(size) * r.overhead) }

// observeMemory compares used_memory with the ledger.
func (r *sessionRun) observeMemory(ctx context.Context) {
	used, evicted, err := r.queryMemory(ctx)
	at := time.Since(r.began)
	r.balance = r.ledger.balanceAt(time.Now())
	if err != nil {
		if !r.killedWithin(failoverTime) {
			r.refused.record(at, "%v", err)
		}
		return
	}
	live := r.toUsed(r.balance.live)
	r.used, r.maxUsed, r.evicted = used, max(r.maxUsed, used), max(r.evicted, evicted)
	for name, value := range map[string]int{"used_memory (MiB)": used, "live data (MiB)": live} {
		r.series[name] = append(r.series[name], point{at, toMiB(value)})
	}
	if !r.killedWithin(failoverTime+freeWithin) && !r.balance.explains(float64(used)/r.overhead) {
		r.wrongMemory.record(at, "%.1f MiB, while %.1f MiB were live and %.1f MiB were just removed",
			toMiB(used), toMiB(live), toMiB(r.toUsed(r.balance.recent)))
	}
}

// killHost kills the leader, and the server of the same number.
func (r *sessionRun) killHost(ctx context.Context) error {
	leader, err := r.WaitForLeader(ctx)
	if err != nil {
		return err
	}
	now := testbed.Now()
	r.killedAt.Store(&now)
	r.killed = []*testbed.Program{leader, r.Servers[slices.Index(r.Routers, leader)]}
	for _, p := range r.killed {
		p.Kill()
		fmt.Printf("%5.0f s  killed %s\n", time.Since(r.began).Seconds(), p.Name)
	}
	r.outageGarbage = -r.balance.garbage
	return nil
}

func (r *sessionRun) restartHost() (err error) {
	for _, p := range r.killed {
		err = errors.Join(err, p.Start())
		fmt.Printf("%5.0f s  restarted %s\n", time.Since(r.began).Seconds(), p.Name)
	}
	r.killed = nil
	r.outageGarbage += r.balance.garbage
	return err
}

// checkLoad prints the figures of the run, and returns an error if the load was too light to prove anything.
func (r *sessionRun) checkLoad(due int) (err error) {
	renewals, garbage := int(r.renewals.Load()), r.toUsed(r.outageGarbage)
	fmt.Printf("\n%d of %d scheduled renewals made %.1f MiB of garbage, %.1f MiB of it in the outage\n",
		renewals, due, toMiB(r.toUsed(r.balance.garbage)), toMiB(garbage))
	fmt.Printf("used_memory peaked at %.1f MiB of %.1f MiB, and the largest router at %d MiB; %d keys were evicted\n",
		toMiB(r.maxUsed), toMiB(2*r.baseline), r.peak/mib, r.evicted)
	fmt.Printf("%d pipelines were served and %d failed; %d failures are not due to the failover\n",
		r.tally.served, r.tally.failed, r.refused.count)
	if float64(renewals) < minPace*float64(due) {
		err = fmt.Errorf("the store served only %d of %d scheduled renewals", renewals, due)
	}
	if garbage <= r.baseline {
		err = errors.Join(err, fmt.Errorf("the outage made only %.1f MiB of garbage, which fits below maxmemory: "+
			"the store fell behind, or --outage is too short for --turnover", toMiB(garbage)))
	}
	return err
}

func (r *sessionRun) checkFindings() (err error) {
	if r.evicted > 0 {
		err = fmt.Errorf("the store evicted %d keys", r.evicted)
	}
	return errors.Join(err, r.refused.asError("a request failed"), r.wrongMemory.asError("used_memory was wrong"))
}

func (r *sessionRun) checkFlat(duration time.Duration) (err error) {
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	for _, failure := range r.checkResources(table, duration, sessionsWarmUp) {
		err = errors.Join(err, errors.New(failure))
	}
	return err
}

// checkContents verifies the keys that have no TTL.
func (r *sessionRun) checkContents(ctx context.Context) error {
	lasting := slices.DeleteFunc(slices.Clone(r.slots[:r.collections]), func(s slot) bool { return s.fate == expires })
	return errors.Join(r.verify(ctx, "permanent keys", r.slots[r.collections:]), r.verify(ctx, "sessions without a TTL", lasting))
}
