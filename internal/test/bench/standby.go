//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/test/bench/apps"
	"github.com/distributedstorage/ds/internal/test/bench/targets"
	clients "github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/s3test"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	stampKey, counterKey = "bench:stamp", "bench:counter"
	// probeInterval is the time between two requests of a client that measures.
	probeInterval = 10 * time.Millisecond
	// leadTime is how long the load runs before a change of roles.
	leadTime = 2 * time.Second
)

// standbyFlags returns the flags of the subcommand "standby".
func standbyFlags(s *settings) *flag.FlagSet {
	f := storeFlags(s, 50)
	s.keys = 100_000
	f.Lookup("keys").DefValue, f.Lookup("keys").Usage = fmt.Sprint(s.keys), "strings, beside 10 times as many jobs"
	f.Float64Var(&s.seconds, "seconds", 60, "duration of the measurement of the lag")
	f.Float64Var(&s.rate, "rate", 5000, "SETs per second, beside 200 jobs")
	f.BoolVar(&s.trio, "trio", false, "give each site three routers instead of one")
	f.BoolVar(&s.directory, "directory", false, "archive to a directory instead of a local S3 server")
	return f
}

// standbyRig is two sites that share an archive. The target of its archiveRig is the primary.
type standbyRig struct {
	archiveRig
	standby  *targets.Target
	location string   // of the archive
	env      []string // for the bucket
	sites    []*targets.Target
}

// measureStandby follows two sites through a switchover, a failback and the loss of the primary.
func measureStandby(ctx context.Context, s *settings, _ []targets.Kind, dir string) (err error) {
	r := &standbyRig{archiveRig: archiveRig{settings: s, target: &loadedTarget{}, dir: dir}, location: filepath.Join(dir, "archive")}
	if !s.directory {
		if r.bucket, err = s3test.Launch(dir); err != nil {
			return err
		}
		defer r.bucket.Close()
		r.location, r.env = r.bucket.URL(archivePrefix), r.bucket.Env()
	}
	defer func() { err = errors.Join(err, r.stopSites()) }()
	phases := []func(context.Context) error{
		r.startPrimary, r.fillStore, r.startStandby, r.measureFollowing, r.measureSwitchover, r.measureForcedPromotion, r.compareRestore,
	}
	for _, phase := range phases {
		if err := phase(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *standbyRig) startSite(ctx context.Context, name string, flags ...string) (*targets.Target, error) {
	kind := targets.Store(name, r.store)
	if r.trio {
		kind = targets.ThreeRouters(name, r.store)
	}
	kind.Deployed, kind.Flags, kind.Env = true, flags, r.env
	site, err := kind.Start(ctx, r.dir)
	if err == nil {
		r.sites = append(r.sites, site)
	}
	return site, err
}

func (r *standbyRig) stopSites() (err error) {
	for _, site := range r.sites {
		err = errors.Join(err, site.Stop())
	}
	r.sites = nil
	return err
}

func (r *standbyRig) runDsctl(ctx context.Context, site *targets.Target, args ...string) error {
	cmd := exec.CommandContext(ctx, r.store.Dsctl, append([]string{"--addr", site.Addr.String()}, args...)...)
	cmd.Env = slices.Concat(os.Environ(), r.env, []string{"GOGC="})
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("dsctl %q on %s: %w\n%s", args, site.Name, err, out)
	}
	return nil
}

func connectTo(site *targets.Target) *redis.Client {
	return clients.PatientClient(site.Addr.String(), 0)
}

func printSeconds(label string, d time.Duration, remark string) {
	fmt.Printf("%-29s %.1f s%s\n", label+":", d.Seconds(), remark)
}

func printQuantiles(label string, samples []time.Duration) {
	slices.Sort(samples)
	at := func(percent int) time.Duration {
		return samples[(len(samples)-1)*percent/100].Round(100 * time.Microsecond)
	}
	fmt.Printf("%-29s p50 %s p99 %s longest %s\n", label+":", at(50), at(99), at(100))
}

func (r *standbyRig) startPrimary(ctx context.Context) (err error) {
	r.target.Target, err = r.startSite(ctx, "first", "--archive", r.location)
	return err
}

func (r *standbyRig) startStandby(ctx context.Context) (err error) {
	if r.standby, err = r.startSite(ctx, "second", "--archive", r.location, "--standby"); err != nil {
		return err
	}
	return r.loadStandby(ctx, "first load")
}

// loadStandby starts the standby, and waits until it has all earlier writes of the primary.
func (r *standbyRig) loadStandby(ctx context.Context, label string) error {
	primary, standby := connectTo(r.target.Target), connectTo(r.standby)
	defer primary.Close()
	defer standby.Close()
	began := time.Now()
	if err := primary.Set(ctx, stampKey, began.UnixMicro(), 0).Err(); err != nil {
		return err
	}
	if err := r.runDsctl(ctx, r.standby, "standby", "start", "--wait"); err != nil {
		return err
	}
	err := testbed.Until(ctx, time.Hour, "the standby has caught up", func(ctx context.Context) (bool, string) {
		stamp, err := readStamp(ctx, standby)
		return stamp.UnixMicro() == began.UnixMicro(), fmt.Sprint(stamp, err)
	})
	if err == nil {
		printSeconds(label, time.Since(began), "")
	}
	return err
}

func readStamp(ctx context.Context, db *redis.Client) (time.Time, error) {
	micros, err := db.Get(ctx, stampKey).Int64()
	return time.UnixMicro(micros), err
}

// withStamps is like underLoad, and also keeps writing the time to the primary's stampKey.
func (r *standbyRig) withStamps(ctx context.Context, label string, do func() error) error {
	db := connectTo(r.target.Target)
	defer db.Close()
	var stampErr error
	stop := clients.Background(ctx, func(running context.Context) {
		for stampErr == nil && clients.Sleep(running, probeInterval) {
			stampErr = db.Set(ctx, stampKey, time.Now().UnixMicro(), 0).Err()
		}
	})
	err := r.underLoad(ctx, label, do)
	stop()
	return errors.Join(err, stampErr)
}

// measureFollowing reads the stamp from the standby on a fixed schedule. A slow read counts for each read that was
// due meanwhile, with the stamp from before it. So a standby that holds its readers does not seem more recent.
func (r *standbyRig) measureFollowing(ctx context.Context) error {
	db := connectTo(r.standby)
	defer db.Close()
	var lags, waits []time.Duration
	refused := 0
	err := r.withStamps(ctx, "writes to the primary", func() error {
		if err := sleep(ctx, leadTime); err != nil {
			return err
		}
		stamp, err := readStamp(ctx, db)
		if err != nil {
			return err
		}
		due := time.Now()
		end := due.Add(r.turnLength())
		for due.Before(end) {
			clients.Sleep(ctx, time.Until(due))
			next, err := readStamp(ctx, db)
			if redis.HasErrorPrefix(err, "LOADING") {
				refused++
				next = stamp
			} else if err != nil {
				return err
			}
			for now := time.Now(); due.Before(now); due = due.Add(probeInterval) {
				lags, waits = append(lags, due.Sub(stamp)), append(waits, now.Sub(due))
			}
			stamp = next
		}
		return nil
	})
	if err != nil {
		return err
	}
	printQuantiles("lag of the standby", lags)
	printQuantiles("wait of a read there", waits)
	fmt.Printf("%-29s %d\n", "reads that got LOADING:", refused)
	return nil
}

// measureSwitchover changes the roles under load, and compares the two sites afterwards.
func (r *standbyRig) measureSwitchover(ctx context.Context) error {
	from, to := r.target.Target, r.standby
	var pause time.Duration
	var switchErr error
	loadErr := r.underLoad(ctx, "until the switchover", func() error {
		group, ctx := errgroup.WithContext(ctx)
		group.Go(func() (err error) {
			pause, err = countAcrossSites(ctx, from, to)
			return err
		})
		group.Go(func() error {
			if err := errors.Join(sleep(ctx, leadTime), r.runDsctl(ctx, from, "standby", "demote")); err != nil {
				return err
			}
			return r.runDsctl(ctx, to, "standby", "promote")
		})
		switchErr = group.Wait()
		return nil
	})
	ranUntilDemotion := loadErr == nil || strings.Contains(loadErr.Error(), "READONLY")
	if switchErr != nil || !ranUntilDemotion {
		return errors.Join(switchErr, loadErr)
	}
	if err := compareSites(ctx, from, to); err != nil {
		return err
	}
	printSeconds("switchover", pause, " without writes; nothing is lost")
	r.target.Target, r.standby = to, from
	return nil
}

// countAcrossSites increments a counter at one site until that refuses, and then once at the other. It returns
// the time between the last reply of the first and that of the second, or an error if an increment is lost.
func countAcrossSites(ctx context.Context, from, to *targets.Target) (pause time.Duration, err error) {
	first, second := connectTo(from), connectTo(to)
	defer first.Close()
	defer second.Close()
	var count int64
	var countedAt time.Time
	for db := first; clients.Sleep(ctx, probeInterval); {
		n, err := db.Incr(ctx, counterKey).Result()
		switch {
		case redis.HasErrorPrefix(err, "READONLY"), db == second && redis.HasErrorPrefix(err, "LOADING"):
			db = second
		case err != nil:
			return 0, err
		case n != count+1:
			return 0, fmt.Errorf("the counter went from %d to %d", count, n)
		case db == second:
			return time.Since(countedAt), nil
		default:
			count, countedAt = n, time.Now()
		}
	}
	return 0, ctx.Err()
}

// compareSites checks that two idle sites have the same number of keys, and the same jobs in the same order.
func compareSites(ctx context.Context, from, to *targets.Target) error {
	const page = 10_000
	first, second := connectTo(from), connectTo(to)
	defer first.Close()
	defer second.Close()
	wantKeys, firstErr := first.DBSize(ctx).Result()
	keys, err := second.DBSize(ctx).Result()
	if err := errors.Join(firstErr, err); err != nil {
		return err
	} else if keys != wantKeys {
		return fmt.Errorf("the new primary has %d of %d keys", keys, wantKeys)
	}
	for at := int64(0); ; at += page {
		want, firstErr := first.LRange(ctx, apps.SidekiqBacklog, at, at+page-1).Result()
		jobs, err := second.LRange(ctx, apps.SidekiqBacklog, at, at+page-1).Result()
		switch err := errors.Join(firstErr, err); {
		case err != nil:
			return err
		case !slices.Equal(jobs, want):
			return fmt.Errorf("the sites' queues differ between the jobs %d and %d", at, at+page)
		case len(jobs) < page:
			return nil
		}
	}
}

// measureForcedPromotion makes the former primary the standby, and kills the primary under load.
func (r *standbyRig) measureForcedPromotion(ctx context.Context) error {
	if err := r.loadStandby(ctx, "failback"); err != nil {
		return err
	}
	var killedAt time.Time
	// The clients fail with the primary.
	_ = r.withStamps(ctx, "until the kill", func() error {
		clients.Sleep(ctx, leadTime)
		killedAt = time.Now()
		for _, name := range r.target.Names("") {
			r.target.Kill(name)
		}
		return nil
	})
	began := time.Now()
	if err := r.runDsctl(ctx, r.standby, "standby", "promote", "--force"); err != nil {
		return err
	}
	stamp, err := r.takeFirstJob(ctx, r.standby)
	if err == nil {
		lost := fmt.Sprintf(" until the first job; the last %.1f s are lost", killedAt.Sub(stamp).Seconds())
		printSeconds("forced promotion", time.Since(began), lost)
	}
	return err
}

// takeFirstJob checks the length of a site's queue and moves one job. It returns the site's stamp.
func (r *standbyRig) takeFirstJob(ctx context.Context, site *targets.Target) (time.Time, error) {
	db := connectTo(site)
	defer db.Close()
	if err := db.LMove(ctx, apps.SidekiqBacklog, apps.SidekiqBacklog, "RIGHT", "LEFT").Err(); err != nil {
		return time.Time{}, err
	}
	if jobs := db.LLen(ctx, apps.SidekiqBacklog).Val(); jobs != 10*int64(r.keys) {
		return time.Time{}, fmt.Errorf("the site %s has %d jobs", site.Name, jobs)
	}
	return readStamp(ctx, db)
}

// compareRestore destroys both sites, and restores the archive into a new store.
func (r *standbyRig) compareRestore(ctx context.Context) error {
	if err := r.stopSites(); err != nil {
		return err
	}
	site, err := r.startSite(ctx, "restored")
	if err != nil {
		return err
	}
	began := time.Now()
	if err := r.runDsctl(ctx, site, "restore", r.location); err != nil {
		return err
	}
	_, err = r.takeFirstJob(ctx, site)
	if err == nil {
		printSeconds("restore", time.Since(began), " until the first job")
	}
	return err
}
