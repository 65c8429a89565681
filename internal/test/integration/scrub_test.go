package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const coldKeys = 300

func coldKey(i int) string { return fmt.Sprintf("cold:%d", i) }

// coldValue can be found in a volume's files. Every fiftieth is large enough to travel in chunks.
func coldValue(i int) string {
	if i%50 == 0 {
		return fmt.Sprintf("<cold %d>", i) + strings.Repeat("x", 100_000)
	}
	return fmt.Sprintf("<cold %d> value", i)
}

// startColdStore starts a store whose keys no client reads.
func startColdStore(t *testing.T, settings ...string) *scenario {
	t.Parallel()
	s := startStore(t, binaries, 1, settings...)
	_, err := s.client.Pipelined(s.ctx, func(p redis.Pipeliner) error {
		for i := range coldKeys {
			p.Set(s.ctx, coldKey(i), coldValue(i), 0)
		}
		return nil
	})
	require.NoError(t, err)
	s.awaitInSync()
	return s
}

// corruptFiles overwrites the first byte of the chosen values in the files of a running server, and returns
// how many it found.
func (s *scenario) corruptFiles(server int, chosen func(key int) bool) (count int) {
	s.Helper()
	logs, err := filepath.Glob(filepath.Join(s.Servers[server].Dir, "*.log"))
	require.NoError(s.T, err)
	for _, name := range logs {
		data, err := os.ReadFile(name)
		require.NoError(s.T, err)
		data = bytes.TrimRight(data, "\x00")
		f, err := os.OpenFile(name, os.O_WRONLY, 0)
		require.NoError(s.T, err)
		for key := range coldKeys {
			if at := bytes.LastIndex(data, fmt.Appendf(nil, "<cold %d>", key)); at >= 0 && chosen(key) {
				_, err = f.WriteAt([]byte("!"), int64(at))
				require.NoError(s.T, err)
				count++
			}
		}
		require.NoError(s.T, f.Close())
	}
	return count
}

// restartServers empties the servers' caches, so that only their files count.
func (s *scenario) restartServers() {
	s.Helper()
	for i, p := range s.Servers {
		require.NoError(s.T, p.Stop())
		s.start(i)
	}
	s.awaitInSync()
}

func (s *scenario) checkColdValues() {
	s.Helper()
	for i := range coldKeys {
		if got, err := s.client.Get(s.ctx, coldKey(i)).Result(); err != nil || got != coldValue(i) {
			s.Fatalf("GET %s: %.20q, %v", coldKey(i), got, err)
		}
	}
}

// expectDsctl runs dsctl, and checks its exit status and a part of its output.
func (s *scenario) expectDsctl(status int, says string, args ...string) {
	s.Helper()
	ctx, cancel := testbed.WithTimeout(s.ctx, waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, binaries.Dsctl, append([]string{"--addr", s.Clients()}, args...)...)
	cmd.Env = append(os.Environ(), "DS_OPS="+s.Ops)
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), says) {
		s.Fatalf("dsctl %v: %v, want status %d and %q:\n%s", args, err, status, says, out)
	}
}

// The servers still have intact values in memory, so only a scrub that reads the files finds the corruption.
func TestScrubRepairsCorruptFiles(t *testing.T) {
	s := startColdStore(t)
	s.expectDsctl(0, "scrub: no complete pass yet", "status")
	corrupt := s.corruptFiles(1, func(int) bool { return true })
	s.expectDsctl(0, fmt.Sprintf(" %d repaired, 0 still corrupt", corrupt), "scrub")
	s.restartServers()
	s.expectDsctl(0, " 0 repaired, 0 still corrupt", "scrub")

	// A value that is corrupt on every disk, and in no cache, is reported until it is overwritten.
	for server := range s.Servers {
		s.corruptFiles(server, func(key int) bool { return key == 7 })
	}
	s.restartServers()
	s.expectDsctl(1, "2 still corrupt", "scrub")
	s.awaitRoute(s.Ops, "/metrics", "\nds_scrub_unrepaired_values 2\n")
	require.NoError(t, s.Router.Stop())
	s.startRouter()
	s.awaitInSync()
	s.expectDsctl(1, "could not repair corrupt values", "status")
	require.NoError(t, s.client.Set(s.ctx, coldKey(7), coldValue(7), 0).Err())
	s.expectDsctl(0, "600 values", "scrub")
	s.expectDsctl(0, "last complete pass", "status")
	s.checkColdValues()

	s.Servers[2].Kill()
	s.awaitState(2, "away")
	s.expectDsctl(0, "can't complete while server 2 is not connected", "scrub", "--no-wait")
	s.expectDsctl(1, "running: ", "scrub", "--timeout", "2s")
}

//test:full
func TestScheduledScrubRepairsCorruptFiles(t *testing.T) {
	s := startColdStore(t, "--scrub-interval", "1s", "--scrub-rate", "1GiB")
	s.corruptFiles(0, func(key int) bool { return key == 11 })
	s.corruptFiles(1, func(key int) bool { return key == 11 })
	s.corruptFiles(2, func(key int) bool { return key == 11 })
	s.awaitRoute(s.Ops, "/metrics", "\nds_rotten_total 2\n") // both replicas; the repair reads the value from a cache
	s.expectDsctl(0, " 0 still corrupt", "scrub")
	s.restartServers()
	s.checkColdValues()
}

// Lowering the replication factor drops half of server 1's replicas and keeps the others, which are all
// corrupt.
func TestDroppedCopyWasTheIntactOne(t *testing.T) {
	s := startColdStore(t)
	if s.corruptFiles(1, func(int) bool { return true }) == 0 {
		t.Fatal("the files of server 1 have no value")
	}
	s.restartServers()
	_, err := testbed.Resize(s.ctx, s.client, "3 DUPLICATION 0")
	require.NoError(t, err)
	require.NoError(t, testbed.WaitRebalanced(s.ctx, s.client, 0, waitTimeout))
	s.awaitLog(s.Router, "server holds a corrupt record")
	s.restartServers()
	s.checkColdValues()
}
