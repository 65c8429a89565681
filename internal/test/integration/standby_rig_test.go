package integration

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/datatools/archive"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// site is a store with an archive, which it may share with others.
type site struct {
	t       *testing.T
	address string
	env     []string         // for its dsctl
	process *testbed.Program // nil unless it is one container
	db      *redis.Client

	binaries testbed.Binaries // of its dsctl
}

func newSite(t *testing.T, address string, env []string) *site {
	db := redis.NewClient(&redis.Options{Addr: address, MaxRetries: -1, ReadTimeout: waitTimeout})
	t.Cleanup(func() { db.Close() })
	return &site{t: t, address: address, env: env, db: db, binaries: binaries}
}

// startSite starts the store of one container.
func startSite(t *testing.T, location string, env []string, flags ...string) *site {
	t.Helper()
	p := defineOneProcess(t, binaries, t.TempDir(), append(flags, "--archive", location, "--table-budget", "8MiB")...)
	p.Env = env
	s := newSite(t, p.Flag("--clients"), env)
	s.process = p
	s.start()
	return s
}

// startPrimary starts a site, and waits until its archive has the key "first".
func startPrimary(t *testing.T, location string, env []string, flags ...string) *site {
	t.Helper()
	s := startSite(t, location, env, flags...)
	s.setArchived("first")
	return s
}

// startStandby starts a site, and waits until it has loaded the archive.
func startStandby(t *testing.T, location string, env []string) *site {
	t.Helper()
	s := startSite(t, location, env)
	s.expect(0, "it has the writes up to", "standby start --wait")
	return s
}

// start waits until the router answers. A standby may be loading.
func (s *site) start() {
	s.t.Helper()
	require.NoError(s.t, s.process.Start())
	require.Eventually(s.t, "the router", func() bool { return s.db.Do(s.t.Context(), "DS", "STANDBY").Err() == nil })
}

func (s *site) prepareDsctl(line string) *exec.Cmd {
	cmd := exec.CommandContext(s.t.Context(), s.binaries.Dsctl, append([]string{"--addr", s.address}, strings.Fields(line)...)...)
	cmd.Env = append([]string{"DS_TIMEOUT=" + waitTimeout.String()}, s.env...)
	return cmd
}

// dsctl returns the exit status and the output.
func (s *site) dsctl(line string) (int, string) {
	cmd := s.prepareDsctl(line)
	out, _ := cmd.CombinedOutput()
	return cmd.ProcessState.ExitCode(), string(out)
}

func (s *site) expect(status int, part, line string) {
	s.t.Helper()
	got, out := s.dsctl(line)
	if got != status || !strings.Contains(out, part) {
		s.t.Fatalf("dsctl %s exits with %d, want %d and %q:\n%s", line, got, status, part, out)
	}
}

// change runs a command that must succeed, and returns its JSON.
func (s *site) change(line string) (status archive.SiteStatus) {
	s.t.Helper()
	cmd, notes := s.prepareDsctl("--json "+line), new(strings.Builder)
	cmd.Stderr = notes
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("dsctl %s: %v: %s", line, err, notes)
	}
	require.NoError(s.t, json.Unmarshal(out, &status))
	return status
}

func (s *site) awaitStatus(status int, part string) {
	s.t.Helper()
	require.NoError(s.t, testbed.Until(s.t.Context(), waitTimeout, part, func(context.Context) (bool, string) {
		got, out := s.dsctl("standby status")
		return got == status && strings.Contains(out, part), out
	}))
}

func (s *site) set(key string) error { return s.db.Set(s.t.Context(), key, "v", 0).Err() }

func (s *site) has(key string) bool { return s.db.Exists(s.t.Context(), key).Val() == 1 }

func (s *site) awaitKey(key string) {
	s.t.Helper()
	require.Eventually(s.t, "the key "+key, func() bool { return s.has(key) })
}

// setArchived writes a key, and waits until the archive has it.
func (s *site) setArchived(key string) {
	s.t.Helper()
	require.Eventually(s.t, "a write", func() bool { return s.set(key) == nil })
	written := time.Now().UnixMilli()
	require.Eventually(s.t, "a restore point", func() bool { return s.readReport().Newest > written })
}

// readReport returns the archiver's report, or zero.
func (s *site) readReport() (report health.Archive) {
	text, _ := s.db.Do(s.t.Context(), "DS", "ARCHIVE", "STATUS").Text()
	_ = json.Unmarshal([]byte(text), &report)
	return report
}

// transfers moves money between two accounts, and a job through a queue, in each transaction.
type transfers struct {
	acknowledged atomic.Int64 // the latest value of the account "to"
	stop         func()
}

// startTransfers keeps trying at one site, whatever its role.
func (s *site) startTransfers() *transfers {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	w := &transfers{stop: func() { cancel(); running.Wait() }}
	s.t.Cleanup(w.stop)
	running.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond) //lint:duration paces the load
		defer tick.Stop()
		for job := 0; ctx.Err() == nil; job++ {
			p := s.db.TxPipeline()
			p.Decr(ctx, "from")
			to := p.Incr(ctx, "to")
			p.LPush(ctx, "queue", fmt.Sprintf("%0200d", job))
			p.RPop(ctx, "queue")
			if _, err := p.Exec(ctx); err == nil {
				w.acknowledged.Store(to.Val())
			}
			<-tick.C
		}
	})
	require.Eventually(s.t, "a transfer", func() bool { return w.acknowledged.Load() > 0 })
	return w
}

// expectSwitched checks that a site has the data of the former primary, which refuses writes.
func (s *site) expectSwitched(former *site, w *transfers) {
	s.t.Helper()
	w.stop()
	ctx := s.t.Context()
	require.NoError(s.t, s.set("switched"))
	require.ErrorContains(s.t, former.set("refused"), "READONLY")
	if got, _ := s.db.Get(ctx, "to").Int64(); got < w.acknowledged.Load() {
		s.t.Fatalf("%d of %d transfers have arrived", got, w.acknowledged.Load())
	}
	for _, key := range []string{"from", "to", "queue"} {
		want, err := testbed.ReadValue(ctx, former.db, key)
		require.NoError(s.t, err)
		got, err := testbed.ReadValue(ctx, s.db, key)
		require.NoError(s.t, err)
		require.Equal(s.t, got == want, true)
	}
}
