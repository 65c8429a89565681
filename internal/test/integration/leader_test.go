package integration

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// maxGap is the longest tolerated outage, on a machine shared with other tests.
const maxGap = 10 * time.Second

// quickFailover saves time in the tests that wait for the replacement of a silent leader.
const quickFailover = "--failover-after=1s"

// runGroupScenario is like runScenario, but runs once, with three routers, and also checks maxGap.
func runGroupScenario(t *testing.T, inject func(s *scenario), settings ...string) {
	t.Helper()
	t.Parallel()
	startStore(t, binaries, 3, settings...).underLoad(robustness.Scenario{MaxGap: maxGap}, inject)
}

// leader waits for a leader and returns it.
func (s *scenario) leader() *testbed.Program {
	s.Helper()
	p, err := s.WaitForLeader(s.ctx)
	require.NoError(s.T, err)
	return p
}

// forEachPartition calls cut for a symmetric partition and both asymmetric ones, repeatedly if -for is set.
func (s *scenario) forEachPartition(cut func(sent, received bool)) {
	repeat(s.T, 1, func() { cut(true, true); cut(true, false); cut(false, true) })
}

// A leader that is partitioned from its followers still reaches its servers and clients. It must stop
// serving, and another router must take over.
func TestLeaderCutOff(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		s.forEachPartition(func(sent, received bool) {
			p := s.leader()
			mark := p.LogPosition()
			s.PartitionFromRouters(p, sent, received)
			s.awaitLogAfter(p, mark, "this router is no longer the leader")
			s.awaitProgress()
			s.PartitionFromRouters(p, false, false)
			s.awaitLogAfter(p, mark, "this router follows")
			s.awaitProgress()
		})
	}, quickFailover)
}

// A leader that is partitioned from the servers transfers leadership to a router that they can reach.
func TestLeaderWithoutServers(t *testing.T) {
	runGroupScenario(t, func(s *scenario) {
		require.NoError(s.T, s.client.Set(s.ctx, "settled", "before", 0).Err())
		// so that only the servers have the key
		require.NoError(s.T, testbed.WaitConverged(s.ctx, s.client, time.Now(), convergeTimeout))
		s.forEachPartition(func(sent, received bool) {
			p := s.leader()
			s.PartitionFromServers(p, sent, received)
			began := testbed.Now()
			s.until("another router leads, and reads", func(ctx context.Context) (bool, string) {
				next := s.Leader()
				err := s.client.Get(ctx, "settled").Err()
				return err == nil && next != nil && next != p, fmt.Sprint(err)
			})
			gap := testbed.Now() - began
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
	t.Parallel()
	s := startStore(t, binaries, 3)
	s.underLoad(robustness.Scenario{MaxGap: maxGap, Registers: load.Options{Retry: true}}, func(s *scenario) {
		began, clock, python := time.Now(), testbed.Now(), s.startPythonCounters()
		repeat(t, 1, func() {
			for _, p := range slices.Concat(s.Servers, s.Routers) {
				s.dsctl("may-stop", p.Name, "--wait")
				require.NoError(t, p.Stop())
				require.NoError(t, p.Start())
			}
			for n := range s.Routers {
				// A new leader that the servers are slow to reach passes the leadership on.
				s.until("it leads", func(context.Context) (bool, string) {
					s.dsctl("may-stop", "router-0", "--wait") // waits until all are up
					s.dsctl("routers", "lead", strconv.Itoa(n))
					return s.Leader() == s.Routers[n], "another one does"
				})
				s.awaitProgress()
			}
		})
		if gap, starved := python(), time.Since(began)-(testbed.Now()-clock); gap-starved > maxGap {
			t.Errorf("clients in Python were not served for %v", gap)
		}
	})
	if faults := s.run.Recorder.Faults(); len(faults) > 0 {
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
	require.NoError(s.T, err)
	require.NoError(s.T, cmd.Start())
	return func() time.Duration {
		require.NoError(s.T, in.Close())
		require.NoError(s.T, cmd.Wait())
		gap, err := time.ParseDuration(strings.TrimSpace(out.String()))
		if err != nil {
			s.Errorf("clients in Python: %s", &out)
		}
		return gap
	}
}
