package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	mib = 1 << 20
	// routerLimit is the maximum resident memory of a router. It has no memory limit, so its memtables and caches have
	// their full sizes, and garbage doubles them.
	routerLimit = 384 * mib
	// waitTimeout bounds waits for events that must happen, however busy the machine is.
	waitTimeout = time.Minute
	// pauseFor is long enough for an election, and for a server to be considered down.
	pauseFor = 5 * time.Second
)

// store is a store under load, with its samples.
type store struct {
	*testbed.Processes
	name     string
	tally    tally
	stopLoad func()
	limit    int                // of a router's resident memory, in bytes
	killed   []*testbed.Program // are down on purpose

	series     map[string][]point
	peak       int     // of any router's memory, in bytes
	firstIndex float64 // of the raft log
	lastIndex  float64
	failovers  int
}

// newStore defines a store in a new directory below c.Dir. The caller starts and closes it.
func newStore(name string, c testbed.Config) (s *store, err error) {
	if c.Dir, err = os.MkdirTemp(c.Dir, "store-"); err != nil {
		return nil, err
	}
	s = &store{name: name, limit: routerLimit, series: map[string][]point{}, stopLoad: func() {}}
	c.RealBallast = true
	s.Processes, err = testbed.New(c)
	return s, err
}

// startStore starts a store on empty volumes below dir, and its clients. The caller closes it.
func startStore(ctx context.Context, b testbed.Binaries, dir string, routers, rate int) (*store, error) {
	name := "one router"
	if routers > 1 {
		name = "three routers"
	}
	s, err := newStore(name, testbed.Config{Binaries: b, Dir: dir, Routers: routers})
	if err != nil {
		return nil, err
	}
	if err := s.StartInSync(ctx); err != nil {
		s.close()
		return nil, s.nameError(err)
	}
	s.tally.lastServed = testbed.Now()
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for n := range clients {
		address := s.Routers[n%routers].Flag("--clients")
		running.Go(func() { runClient(ctx, address, n, clients*time.Second/time.Duration(rate), &s.tally) })
	}
	s.stopLoad = func() { cancel(); running.Wait() }
	return s, nil
}

// runScenario calls inject beside the checked workloads, and stops the store. The workloads are slow, so that
// their growing data stays far below the tolerances.
func (s *store) runScenario(ctx context.Context, pause time.Duration, inject func(context.Context, *robustness.Run) error) error {
	_, err := robustness.Scenario{
		Store:     robustness.Local{Processes: s.Processes},
		Fault:     robustness.Fault{Inject: inject},
		Registers: load.Options{Workers: 2, Rate: 1, HotKeys: 5, Databases: 1, MaxValue: 16},
		Traffic:   load.Traffic{Backlog: 100, Pause: pause},
		Heal:      longWait,
		Logf:      func(format string, args ...any) { fmt.Printf(s.name+": "+format+"\n", args...) },
	}.Run(ctx)
	return err
}

func (s *store) close() {
	s.Close()
	s.stopLoad()
}

// checkLimits returns an error if a process has exited, a router has exceeded its memory limit, or the
// store has stopped serving.
func (s *store) checkLimits() error {
	alive := func(all []*testbed.Program) []*testbed.Program {
		return slices.DeleteFunc(slices.Clone(all), func(p *testbed.Program) bool { return slices.Contains(s.killed, p) })
	}
	expected := testbed.Processes{Routers: alive(s.Routers), Servers: alive(s.Servers)}
	if err := expected.CheckRunning(); err != nil {
		return err
	}
	for _, p := range expected.Routers {
		peak, err := p.PeakMemory()
		if err != nil {
			return err
		}
		if s.peak = max(s.peak, peak); peak > s.limit {
			return fmt.Errorf("%s has reached %d MiB, over the limit of %d MiB", p.Name, peak/mib, s.limit/mib)
		}
	}
	return s.tally.checkServing(waitTimeout)
}

// sample adds a point to each series. It skips a tier in which a process does not respond in time.
func (s *store) sample(ctx context.Context, at time.Duration) {
	if p99, ok := s.tally.takeP99(); ok {
		s.series[latency] = append(s.series[latency], point{at, p99})
	}
	for tier, programs := range map[string][]*testbed.Program{"routers": s.Routers, "servers": s.Servers} {
		if sums, err := s.sumMetrics(ctx, programs); err == nil {
			for _, r := range resources {
				name := tier + ", " + r.name
				s.series[name] = append(s.series[name], point{at, sums[r.metric] / r.unit})
			}
		}
	}
}

// sumMetrics sums the resource metrics of the processes, and records the raft log index.
func (s *store) sumMetrics(ctx context.Context, programs []*testbed.Program) (testbed.Metrics, error) {
	sums := testbed.Metrics{}
	for _, p := range programs {
		metrics, err := testbed.ScrapeMetrics(ctx, p.Flag("--ops"))
		if err != nil {
			return nil, err
		}
		disk, err := testbed.DiskUsage(p.Dir)
		if err != nil {
			return nil, err
		}
		metrics[diskBytes] = float64(disk)
		for _, r := range resources {
			value, ok := metrics[r.metric]
			if !ok {
				return nil, fmt.Errorf("%s has no metric %s", p.Name, r.metric)
			}
			sums[r.metric] += value
		}
		if s.lastIndex = max(s.lastIndex, metrics[logIndex]); s.firstIndex == 0 {
			s.firstIndex = s.lastIndex
		}
	}
	return sums, nil
}

// failOver alternates between a leadership transfer and pausing the leader. With one router it pauses a
// server. It restarts no process, because a restart would hide a leak.
func (s *store) failOver(ctx context.Context) error {
	s.failovers++
	if len(s.Routers) == 1 {
		return pauseProgram(ctx, s.Servers[s.failovers%len(s.Servers)])
	}
	old, err := s.WaitForLeader(ctx)
	if err != nil {
		return err
	}
	if s.failovers%2 == 0 {
		return pauseProgram(ctx, old)
	}
	return s.MoveLead(ctx, (slices.Index(s.Routers, old)+1)%len(s.Routers))
}

func pauseProgram(ctx context.Context, p *testbed.Program) error {
	err := p.Signal(syscall.SIGSTOP)
	load.Sleep(ctx, pauseFor)
	return errors.Join(err, p.Signal(syscall.SIGCONT))
}
