package integration

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/transfer"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	blockedWorkers = 1000
	// idleCPUNoise is the tolerated difference between two measurements of one second of an idle router.
	idleCPUNoise = 2 * testbed.Tick
)

// Blocked workers use no CPU time, hold up neither a backup nor a resize, and are then served in order of
// arrival. A leadership transfer closes their connections. The test is not parallel, because an
// overloaded machine could cause an election, which would close them too.
//
//test:full
func TestThousandBlockedWorkers(t *testing.T) {
	startStore(t, binaries, 3).underLoad(robustness.Scenario{}, func(s *scenario) {
		s.run.StopLoad()
		leader := s.leader()
		number := slices.Index(s.Routers, leader)
		address := strings.Split(s.Clients(), ",")[number]
		require.NoError(t, testbed.WaitConverged(s.ctx, s.client, time.Now(), convergeTimeout))
		without := s.measureCPU(leader)
		workers := s.blockWorkers(address)
		var with time.Duration
		s.until("the leader is as idle as without workers", func(context.Context) (bool, string) {
			with = s.measureCPU(leader)
			return with <= without+idleCPUNoise, fmt.Sprintf("it uses %v a second instead of %v", with, without)
		})
		t.Logf("the leader uses %v of CPU time a second with the workers, and %v without", with, without)

		_, err := transfer.BackupTo(s.ctx, transfer.Address{Host: address}, io.Discard, quietTransfer)
		require.NoError(t, err)
		require.NoError(t, s.Grow(4))
		s.requestResize("4")
		require.NoError(t, testbed.WaitRebalanced(s.ctx, s.client, 0, waitTimeout))

		s.serveWorkers(workers)
		s.awaitBlocked(blockedWorkers)
		s.dsctl("routers", "lead", strconv.Itoa((number+1)%len(s.Routers)))
		for n, w := range workers {
			require.NoError(t, w.SetReadDeadline(time.Now().Add(waitTimeout)))
			if rest, err := io.ReadAll(w); len(rest) > 0 || err != nil {
				t.Fatalf("worker %d got %q and %v, want the end of the connection", n, rest, err)
			}
		}
	})
}

// measureCPU returns the CPU time that a process uses in the next second.
func (s *scenario) measureCPU(p *testbed.Program) time.Duration {
	before, err := p.CPUTime()
	require.NoError(s.T, err)
	<-time.After(time.Second)
	after, err := p.CPUTime()
	require.NoError(s.T, err)
	return after - before
}

// blockWorkers connects the workers one after the other. Each blocks in BRPOP, and again once it has a job.
func (s *scenario) blockWorkers(address string) (workers []net.Conn) {
	for n := range blockedWorkers {
		conn, err := net.Dial("tcp", address)
		require.NoError(s.T, err)
		s.Cleanup(func() { conn.Close() })
		_, err = io.WriteString(conn, "BRPOP jobs 0\r\nBRPOP jobs 0\r\n")
		require.NoError(s.T, err)
		s.awaitBlocked(n + 1)
		workers = append(workers, conn)
	}
	return workers
}

// awaitBlocked waits until count clients are blocked.
func (s *scenario) awaitBlocked(count int) {
	s.Helper()
	s.until(fmt.Sprint(count, " clients are blocked"), func(ctx context.Context) (bool, string) {
		info := s.client.Info(ctx, "clients")
		return strings.Contains(info.Val(), fmt.Sprintf("\nblocked_clients:%d\r", count)), info.String()
	})
}

// serveWorkers pushes one numbered job for each worker, and checks that each gets the job with its number.
func (s *scenario) serveWorkers(workers []net.Conn) {
	var jobs []any
	for n := range workers {
		jobs = append(jobs, fmt.Sprintf("%04d", n))
	}
	require.NoError(s.T, s.client.LPush(s.ctx, "jobs", jobs...).Err())
	for n, w := range workers {
		want := fmt.Sprintf("*2\r\n$4\r\njobs\r\n$4\r\n%s\r\n", jobs[n])
		got := make([]byte, len(want))
		require.NoError(s.T, w.SetReadDeadline(time.Now().Add(waitTimeout)))
		if size, err := io.ReadFull(w, got); err != nil || string(got) != want {
			s.Fatalf("worker %d got %q and %v, want %q", n, got[:size], err, want)
		}
	}
}
