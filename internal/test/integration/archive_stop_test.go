package integration

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sync/errgroup"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	archiveIsComplete = "the archive has all acknowledged writes"
	holdsWrites       = "writes wait until the archiver has looked"
)

// awaitRestorePoint waits until the store reports a restore point from after the call.
func awaitRestorePoint(t *testing.T, db *redis.Client) {
	t.Helper()
	now := time.Now().UnixMilli()
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "a new restore point", func(ctx context.Context) (bool, string) {
		var status health.ArchiveStatus
		text, _ := db.Do(ctx, "DS", "ARCHIVE", "STATUS").Text()
		return json.Unmarshal([]byte(text), &status) == nil && status.Newest > now, text
	}))
}

// keepCounting increments the key "count" through each address, and reconnects after errors. The function that it
// returns ends that, and returns the highest value that was acknowledged.
func keepCounting(t *testing.T, addresses ...string) (stop func() int64) {
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	var running sync.WaitGroup
	highest := make([]int64, len(addresses))
	for i, address := range addresses {
		db := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, DialerRetries: 1, ReadTimeout: waitTimeout})
		require.NoError(t, testbed.Retry(ctx, waitTimeout, "a write", func(ctx context.Context) error { return db.Incr(ctx, "count").Err() }))
		running.Go(func() {
			defer db.Close()
			for load.Sleep(ctx, 2*time.Millisecond) { //lint:duration it only paces the writes
				highest[i] = max(highest[i], db.Incr(ctx, "count").Val())
			}
		})
	}
	return func() int64 {
		cancel()
		running.Wait()
		return slices.Max(highest)
	}
}

// exportKey returns a key of an archive's newest restore point, as a line of JSON.
func exportKey(t *testing.T, archive, key string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), binaries.Dsctl, "export", archive, "--match", key).Output()
	require.NoError(t, err)
	return string(out)
}

func wantArchivedCount(t *testing.T, archive string, acknowledged int64) {
	t.Helper()
	var line struct{ Value string }
	require.NoError(t, json.Unmarshal([]byte(exportKey(t, archive, "count")), &line))
	archived, err := strconv.ParseInt(line.Value, 10, 64)
	require.NoError(t, err)
	if archived < acknowledged {
		t.Errorf("the archive has %d of %d acknowledged writes", archived, acknowledged)
	}
}

// startArchivedStore starts a store with the archive in a directory, and waits for its first restore point.
func startArchivedStore(t *testing.T, routers int, flags ...string) (s *scenario, archive string) {
	t.Helper()
	archive = t.TempDir()
	s = defineStore(t, testbed.Config{Routers: routers, Flags: append(flags, "--archive", archive, "--databases", "1")})
	require.NoError(t, s.StartInSync(s.ctx))
	if routers > 1 {
		s.routersCaughtUp()
	}
	awaitRestorePoint(t, s.client)
	return s, archive
}

func stopTogether(t *testing.T, programs []*testbed.Program) {
	t.Helper()
	var group errgroup.Group
	for _, p := range programs {
		group.Go(p.Stop)
	}
	require.NoError(t, group.Wait())
}

func countLogLines(programs []*testbed.Program, text string) (n int) {
	for _, p := range programs {
		n += strings.Count(strings.Join(p.Log(), "\n"), text)
	}
	return n
}

// A stop has a few seconds for the archive.
//
//test:timing
func TestCleanStop(t *testing.T) {
	t.Run("orders", testStopOrders)
	t.Run("only the last stop", testOnlyTheLastStop)
	t.Run("SHUTDOWN", testShutdownOfOneContainer)
	t.Run("unconfirmed jobs", testStopWithUnconfirmedJobs)
	t.Run("separate archiver", testStopWithSeparateArchiver)
	t.Run("after a demotion", testStopAfterDemotion)
	t.Run("signals to the whole group", testArchiverIgnoresSignals)
	t.Run("unusable archive", testStopWithUnusableArchive)
}

// Clients write through every router until the end. Each step names the processes that are stopped together:
// the leader, the two followers, and the servers.
func testStopOrders(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		routers int
		steps   []string
	}{
		"one router with servers":  {1, []string{"LS"}},
		"all routers with servers": {3, []string{"L12S"}},
		"the leader first":         {3, []string{"L", "1", "2"}},
		"the leader second":        {3, []string{"1", "L", "2"}},
		"both followers first":     {3, []string{"12", "L"}},
	} {
		if !slices.Contains(selectLayouts(3, 1), c.routers) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, archive := startArchivedStore(t, c.routers)
			processes := map[rune][]*testbed.Program{'L': s.Routers, 'S': s.Servers}
			if c.routers > 1 {
				leader := slices.Index(s.Routers, s.leader())
				for i, name := range "L12" {
					processes[name] = []*testbed.Program{s.Routers[(leader+i)%c.routers]}
				}
			}
			stopCounting := keepCounting(t, strings.Split(s.Clients(), ",")...)
			for _, step := range c.steps {
				var together []*testbed.Program
				for _, name := range step {
					together = append(together, processes[name]...)
				}
				stopTogether(t, together)
			}
			wantArchivedCount(t, archive, stopCounting())
			require.Equal(t, countLogLines(s.Routers, archiveIsComplete), 1)
		})
	}
}

// A stop that leaves a quorum must not close the clients for the archive's sake. After one that does not, the
// remaining router serves again with the first that returns. Only a store that was down holds its writes for a look
// at the archive.
func testOnlyTheLastStop(t *testing.T) {
	t.Parallel()
	s, _ := startArchivedStore(t, 3)
	first := s.leader()
	require.NoError(t, first.Stop())
	leader := s.leader()
	require.Equal(t, countLogLines(s.Routers, archiveIsComplete), 0)
	awaitRestorePoint(t, s.client)
	require.Equal(t, countLogLines(s.Routers, holdsWrites), 0)

	for _, p := range s.Routers {
		if p != first && p != leader {
			require.NoError(t, p.Stop())
		}
	}
	s.awaitLog(leader, archiveIsComplete)
	require.NoError(t, first.Start())
	s.retry("a write", func(ctx context.Context) error { return s.client.Set(ctx, "k", "v", 0).Err() })
	awaitRestorePoint(t, s.client)

	stopTogether(t, s.Routers)
	held := countLogLines(s.Routers, holdsWrites)
	require.NoError(t, first.Start())
	require.NoError(t, leader.Start())
	s.retry("a write", func(ctx context.Context) error { return s.client.Set(ctx, "k", "v", 0).Err() })
	require.Eventually(t, "held writes", func() bool { return countLogLines(s.Routers, holdsWrites) > held })
}

func testShutdownOfOneContainer(t *testing.T) {
	t.Parallel()
	c := startContainer(t, binaries, t.TempDir())
	stopCounting := keepCounting(t, c.address)
	db := redis.NewClient(&redis.Options{Addr: c.address, MaxRetries: -1, ReadTimeout: waitTimeout})
	defer db.Close()
	awaitRestorePoint(t, db)
	require.NoError(t, db.Shutdown(t.Context()).Err())
	<-c.Exited()
	wantArchivedCount(t, c.archive, stopCounting())
}

// The window is too long for the stop to confirm the job.
func testStopWithUnconfirmedJobs(t *testing.T) {
	t.Parallel()
	s, archive := startArchivedStore(t, 1, "--redeliver", "jobs", "--redeliver-window", "1m")
	require.NoError(t, s.client.RPush(s.ctx, "jobs", "popped").Err())
	require.Equal(t, s.client.LPop(s.ctx, "jobs").Val(), "popped")
	require.NoError(t, s.Router.Stop())
	require.Equal(t, strings.Contains(exportKey(t, archive, "jobs"), "popped"), true)
}

func testStopWithSeparateArchiver(t *testing.T) {
	t.Parallel()
	s, archive := defineStore(t, testbed.Config{Routers: 1, Flags: []string{"--databases", "1"}}), t.TempDir()
	require.NoError(t, s.StartInSync(s.ctx))
	archiver := &testbed.Program{Name: "archiver", Binary: binaries.Dsctl, Args: []string{
		"--addr", s.Clients(), "archive", "run", "--spool", t.TempDir(), archive,
	}}
	require.NoError(t, archiver.Start())
	defer archiver.Close()
	awaitRestorePoint(t, s.client)
	stopCounting := keepCounting(t, s.Clients())
	require.NoError(t, s.Router.Stop())
	wantArchivedCount(t, archive, stopCounting())
}

// Ctrl-C signals the archiver too. If it stopped then, its last restore point could precede the last write.
func testArchiverIgnoresSignals(t *testing.T) {
	t.Parallel()
	s, archive := startArchivedStore(t, 1)
	archivers := s.Router.Children()
	if len(archivers) == 0 {
		t.Skip("this system does not list child processes")
	}
	require.NoError(t, syscall.Kill(archivers[0], syscall.SIGINT))
	require.NoError(t, syscall.Kill(archivers[0], syscall.SIGTERM))
	stopCounting := keepCounting(t, s.Clients())
	for range 2 { // an archiver that stops adds one more
		awaitRestorePoint(t, s.client)
	}
	require.Equal(t, slices.Equal(s.Router.Children(), archivers), true)
	require.NoError(t, s.Router.Stop())
	wantArchivedCount(t, archive, stopCounting())
}

// The wait for the job's receipt is a part of the time that the stop has.
func testStopWithUnusableArchive(t *testing.T) {
	t.Parallel()
	s, archive := startArchivedStore(t, 1, "--redeliver", "jobs", "--redeliver-window", "1m")
	moved := filepath.Join(t.TempDir(), "moved")
	require.NoError(t, os.Rename(archive, moved))
	require.NoError(t, os.WriteFile(archive, nil, 0o600)) // no directory can be created there
	require.NoError(t, s.client.RPush(s.ctx, "jobs", "popped").Err())
	writtenAt := time.Now()
	require.Equal(t, s.client.LPop(s.ctx, "jobs").Val(), "popped")
	require.NoError(t, s.Router.Stop())
	if took := time.Since(writtenAt); took >= router.ArchiveStopTimeout+config.MinRedeliverWindow {
		t.Errorf("the stop took %v", took)
	}

	log := strings.Join(s.Router.Log(), "\n")
	match := regexp.MustCompile(`the archive lacks the writes since .*"newest_point": ?"([^"]+)"`).FindStringSubmatch(log)
	if match == nil || strings.Contains(log, archiveIsComplete) {
		t.Fatal("the log does not say what the archive lacks")
	}
	point, err := time.Parse(time.RFC3339, match[1])
	require.NoError(t, err)
	require.Equal(t, point.Before(writtenAt), true)
}

func testStopAfterDemotion(t *testing.T) {
	t.Parallel()
	s, archive := startArchivedStore(t, 1)
	stopCounting := keepCounting(t, s.Clients())
	runDsctl(t, binaries, "--addr", s.Clients(), "standby", "demote")
	require.NoError(t, s.Router.Stop())
	wantArchivedCount(t, archive, stopCounting())
	require.Equal(t, countLogLines(s.Routers, "the archive lacks"), 0)
}
