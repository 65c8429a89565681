package integration

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// leaderKills is the minimum number of leader kills. -for extends the test.
	leaderKills = 4
	// betweenKills is the interval between kills with -for.
	betweenKills = 15 * time.Second
	// maxGap is the longest tolerated outage, on a machine shared with other tests.
	maxGap = 10 * time.Second
)

// startGroup starts a store with three routers, and marks the test as parallel.
func startGroup(t *testing.T) *testbed.Processes {
	t.Helper()
	t.Parallel()
	return startSerialGroup(t)
}

// startSerialGroup is like startGroup, but does not mark the test as parallel.
func startSerialGroup(t *testing.T) *testbed.Processes {
	t.Helper()
	store, err := testbed.New(testbed.Config{Binaries: binaries, Dir: t.TempDir(), Routers: 3, Proxied: true, Flags: timings})
	must(t, err)
	must(t, store.Start(context.Background()))
	return store
}

// runGroupScenario is like runScenario, but runs once, with three routers, and also checks maxGap.
func runGroupScenario(t *testing.T, inject func(s *scenario)) {
	t.Helper()
	runOn(t, startGroup(t), func(s *scenario) {
		inject(s)
		s.stopLoad()
		gaps := check.Liveness{}.Gaps(s.recorder.Operations())
		s.Logf("longest gaps without a reply: %v", gaps)
		if gaps[0] > maxGap {
			t.Errorf("no request succeeded for %v", gaps[0])
		}
	})
}

// leader waits for a leader and returns it.
func (s *scenario) leader() (p *testbed.Program) {
	s.Helper()
	s.until("a router leads", func(context.Context) (bool, string) {
		p = s.Leader()
		return p != nil, "no such leader"
	})
	return p
}

// forEachPartition calls cut for a symmetric partition and both asymmetric ones, repeatedly if -for is set.
func forEachPartition(cut func(sent, received bool)) {
	for end := time.Now().Add(*duration); ; {
		cut(true, true)
		cut(true, false)
		cut(false, true)
		if !time.Now().Before(end) {
			return
		}
	}
}

func TestLeaderKilled(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		end := time.Now().Add(*duration)
		for n := 0; n < leaderKills || time.Now().Before(end); n++ {
			p := s.leader()
			p.Kill()
			s.awaitProgress()
			must(s.T, p.Start())
			s.awaitLog(p, "this router follows")
			if *duration > 0 {
				<-time.After(betweenKills)
			}
		}
	})
}

// A frozen leader resumes and briefly believes that it still leads. It must not serve stale reads.
func TestLeaderFrozen(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		for n, end := 0, time.Now().Add(*duration); n < 3 || time.Now().Before(end); n++ {
			p := s.leader()
			must(s.T, p.Signal(syscall.SIGSTOP))
			s.until("another router leads", func(context.Context) (bool, string) {
				next := s.Leader()
				return next != nil && next != p, "no such leader"
			})
			s.awaitProgress()
			mark := p.LogPosition()
			must(s.T, p.Signal(syscall.SIGCONT))
			s.awaitLogAfter(p, mark, "this router follows")
			s.awaitProgress()
		}
	})
}

// A leader that is partitioned from its followers still reaches its servers and clients. It must stop
// serving, and another router must take over.
func TestLeaderCutOff(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		forEachPartition(func(sent, received bool) {
			p := s.leader()
			mark := p.LogPosition()
			s.PartitionFromRouters(p, sent, received)
			s.awaitLogAfter(p, mark, "this router is no longer the leader")
			s.awaitProgress()
			s.PartitionFromRouters(p, false, false)
			s.awaitLogAfter(p, mark, "this router follows")
			s.awaitProgress()
		})
	})
}

// A leader that is partitioned from the servers transfers leadership to a router that they can reach.
func TestLeaderWithoutServers(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		must(s.T, s.client.Set(s.ctx, "settled", "before", 0).Err())
		// so that only the servers have the key
		must(s.T, testbed.WaitConverged(s.ctx, s.client, time.Now(), convergeTimeout))
		forEachPartition(func(sent, received bool) {
			p := s.leader()
			s.PartitionFromServers(p, sent, received)
			began := time.Now()
			s.until("another router leads, and reads", func(ctx context.Context) (bool, string) {
				next := s.Leader()
				err := s.client.Get(ctx, "settled").Err()
				return err == nil && next != nil && next != p, fmt.Sprint(err)
			})
			gap := time.Since(began)
			if s.Logf("values were not read for %v", gap); gap > maxGap {
				s.Errorf("nothing was read for %v", gap)
			}
			s.PartitionFromServers(p, false, false)
			s.awaitProgress()
		})
	})
}

// All six processes restart in turn, as the manual describes. Then an operator transfers leadership.
// Clients that retry must see no error and no duplicate increment.
func TestRollingRestart(t *testing.T) {
	store := startGroup(t)
	defer store.Close()
	s := &scenario{T: t, Processes: store, ctx: t.Context(), recorder: history.NewRecorder(), client: load.Client(store.Clients(), 0)}
	defer s.client.Close()
	defer s.dumpLogs()
	s.awaitInSync()
	ctx, cancel := context.WithCancel(s.ctx)
	o := load.Options{Address: s.Clients(), Seed: 1, Workers: 8, Rate: 40, HotKeys: 20, Databases: 2, MaxValue: 1024, Retry: true}
	ended := make(chan error, 1)
	go func() { ended <- load.Run(ctx, o, s.recorder) }()
	python := s.startPythonCounters()
	for end := time.Now().Add(*duration); ; {
		for _, p := range slices.Concat(s.Servers, s.Routers) {
			s.dsctl("may-stop", p.Name, "--wait")
			must(t, p.Stop())
			must(t, p.Start())
		}
		for n := range s.Routers {
			s.dsctl("may-stop", "router-0", "--wait") // waits until all are up
			s.dsctl("routers", "lead", strconv.Itoa(n))
			s.until("it leads", func(context.Context) (bool, string) { return s.Leader() == s.Routers[n], "another one does" })
			s.awaitProgress()
		}
		if !time.Now().Before(end) {
			break
		}
	}
	cancel()
	must(t, <-ended)
	inGo, inPython := check.Liveness{}.Gaps(s.recorder.Operations())[0], python()
	t.Logf("clients in Go were not served for %v, those in Python for %v", inGo, inPython)
	if max(inGo, inPython) > maxGap {
		t.Error("the gap exceeds maxGap")
	}
	if faults := s.recorder.Faults(); len(faults) > 0 {
		t.Errorf("clients got %v", faults)
	}
}

// dsctl runs dsctl against the first router, and fails the test on error.
func (s *scenario) dsctl(args ...string) {
	s.Helper()
	command := append([]string{"--timeout", waitTimeout.String(), "--addr", strings.Split(s.Clients(), ",")[0]}, args...)
	if out, err := exec.CommandContext(s.ctx, binaries.Dsctl, command...).CombinedOutput(); err != nil {
		s.Fatalf("dsctl %v: %v: %s", args, err, out)
	}
}

// startPythonCounters starts redis-py clients. The returned function stops them, checks their counters, and
// returns the longest gap without a reply.
func (s *scenario) startPythonCounters() (end func() time.Duration) {
	s.Helper()
	cmd := exec.CommandContext(s.ctx, "/usr/bin/python3", "testdata/counters.py", s.Clients())
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	in, err := cmd.StdinPipe()
	must(s.T, err)
	must(s.T, cmd.Start())
	return func() time.Duration {
		must(s.T, in.Close())
		must(s.T, cmd.Wait())
		gap, err := time.ParseDuration(strings.TrimSpace(out.String()))
		if err != nil {
			s.Errorf("clients in Python: %s", &out)
		}
		return gap
	}
}
