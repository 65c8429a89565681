package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// probeKeys are read in turn, so that no read comes from the cache of the leader.
	probeKeys    = 128
	requestEvery = 250 * time.Millisecond
	probeEvery   = 500 * time.Millisecond
	tick         = testbed.ClockPoll
)

// watcher feeds the checker with clock ticks, requests through each router, and probe results.
type watcher struct {
	cluster *cluster
	leader  atomic.Int32 // the router that last reported itself as leader
	reads   atomic.Int64
	missing error // routes that the binaries lack

	mu           sync.Mutex
	checker      *checker
	probeResults map[string][2]int // failures and passes by probe
}

// watch runs until ctx is done. It calls fail with the first violation.
func (w *watcher) watch(ctx context.Context, fail func(error)) {
	var all sync.WaitGroup
	defer all.Wait()
	for router, n := range w.cluster.nodes[:routers] {
		address := n.Flag("--clients")
		all.Go(func() { // a client that keeps its connection
			db := load.Client(address, probeDatabase)
			defer db.Close()
			for load.Sleep(ctx, requestEvery) {
				w.requestAll(ctx, db, router)
			}
		})
		all.Go(func() { // new clients, which do not wait for one that is stuck
			for load.Sleep(ctx, requestEvery) {
				all.Go(func() {
					db := load.Client(address, probeDatabase)
					defer db.Close()
					w.requestAll(ctx, db, router)
				})
			}
		})
		for _, name := range probeNames {
			all.Go(func() { w.pollProbe(ctx, probe{router, name}) })
		}
	}
	for began := testbed.Now(); load.Sleep(ctx, tick); {
		h, now := w.cluster.observe(), testbed.Now()-began
		w.mu.Lock()
		w.checker.advance(now-w.checker.now, h)
		violation := w.checker.violation
		w.mu.Unlock()
		fail(violation)
	}
}

func (w *watcher) inOutage() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.checker.inOutage()
}

func (w *watcher) requestAll(ctx context.Context, db *redis.Client, router int) {
	for s := range services {
		if err := w.request(ctx, db, s); err == nil {
			w.mu.Lock()
			w.checker.recordServed(router, s)
			w.mu.Unlock()
		} else if s == pinging {
			return
		}
	}
}

func probeKey(n int64) string { return fmt.Sprint("probe-", n%probeKeys) }

func (w *watcher) request(ctx context.Context, db *redis.Client, s service) error {
	switch s {
	case reading:
		return db.Get(ctx, probeKey(w.reads.Add(1))).Err()
	case writing:
		n := w.reads.Load() % probeKeys // a key with a stuck write must not hold up the later ones
		return db.MSet(ctx, fmt.Sprint("left-", n), n, fmt.Sprint("right-", n), n).Err()
	}
	return db.Ping(ctx).Err()
}

// pollProbe runs one probe repeatedly. dsctl is costly to start, so it runs less often while the store
// serves.
func (w *watcher) pollProbe(ctx context.Context, p probe) {
	for i := 0; load.Sleep(ctx, probeEvery); i++ {
		w.mu.Lock()
		asked, silence := w.checker.now, w.checker.now-w.checker.lastTrue(p)
		w.mu.Unlock()
		if p.name == statusProbe && silence <= probeEvery && i%20 != 0 {
			continue
		}
		fine := w.runProbe(ctx, p)
		if fine && p.name == "/leads" {
			w.leader.Store(int32(p.router))
		}
		w.mu.Lock()
		w.checker.recordProbe(p, asked, fine)
		counts := w.probeResults[p.name]
		if fine {
			counts[1]++
		} else {
			counts[0]++
		}
		w.probeResults[p.name] = counts
		w.mu.Unlock()
	}
}

// awaitProbes waits until each probe passes on some router of the healthy store, because a probe that never
// passes would satisfy the accuracy check trivially. A route that the binaries lack is recorded as missing.
func (w *watcher) awaitProbes(ctx context.Context) error {
	for _, name := range probeNames {
		if name != statusProbe {
			if status, _ := testbed.Fetch(ctx, w.cluster.Router.Flag("--ops"), name); status == http.StatusNotFound {
				w.missing = errors.Join(w.missing, fmt.Errorf("INCONCLUSIVE: the routers have no route %s", name))
				continue
			}
		}
		err := testbed.Until(ctx, testbed.WaitTimeout, name+" passes on a healthy store", func(ctx context.Context) (bool, string) {
			for router := range routers {
				if w.runProbe(ctx, probe{router, name}) {
					return true, ""
				}
			}
			return false, "it fails on every router"
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (w *watcher) runProbe(ctx context.Context, p probe) (fine bool) {
	n := w.cluster.nodes[p.router]
	if p.name != statusProbe {
		status, _ := testbed.Fetch(ctx, n.Flag("--ops"), p.name)
		return status == http.StatusOK
	}
	ctx, cancel := context.WithTimeout(ctx, livenessLimit)
	defer cancel()
	dsctl := exec.CommandContext(ctx, w.cluster.binaries.Dsctl, "--addr", n.Flag("--clients"), "status", "--ops", n.Flag("--ops"))
	return dsctl.Run() == nil
}
