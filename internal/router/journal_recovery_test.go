package router

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/coord"
	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/test/require"
)

// faultyDisk is a file system whose syncs can be made to fail or to be slow.
type faultyDisk struct {
	vfs.FS
	broken atomic.Bool
	delay  atomic.Int64 // added to each sync until healed is closed, in ns
	healed chan struct{}
	failed atomic.Int64 // number of failed syncs
	suffix string       // suffix of the affected file names
}

func newFaultyDisk(only string) *faultyDisk {
	d := &faultyDisk{suffix: only, healed: make(chan struct{})}
	d.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if !strings.HasSuffix(op.Path, d.suffix) {
				return nil
			}
			if d.broken.Load() {
				d.failed.Add(1)
				return errors.New("the disk is gone")
			}
			select {
			case <-time.After(time.Duration(d.delay.Load())):
			case <-d.healed:
			}
		}
		return nil
	}))
	return d
}

// testTimeout limits waits for expected events. Only a failing test reaches it.
const testTimeout = require.WaitLimit

func do(t *testing.T, w *syncClient, do *command.Command, key, value, want string) {
	t.Helper()
	reply, body := w.do(t, step.Input{Cmd: do, Key: []byte(key), Args: command.Args{Value: []byte(value)}})
	got := body
	switch reply.Code {
	case command.OK:
		got = "OK"
	case step.ReplyFault:
		got = reply.Fault.Prefix()
	}
	if got != want {
		t.Fatalf("%s on %q is answered %q (%+v), want %q", do.Name, key, got, reply, want)
	}
}

// Requests that need no journal are served while its disk is broken, and every acknowledged write survives
// the recovery.
func TestJournalFailsAndIsOpenedAgain(t *testing.T) {
	d := newFaultyDisk("")
	cfg := testConfig(d)
	registry := prometheus.NewRegistry()
	cfg.Metrics = registry
	r := startReal(t, cfg)
	var servers []*fakeServer
	for n := range 3 {
		servers = append(servers, startServer(t, r, n))
	}
	awaitServers(t, r, status.InSync)
	w := newSyncClient(r)
	do(t, w, command.Set, "k", "v", "OK")
	servers[1].stop()
	require.Eventually(t, "server 1 to be down", func() bool { list, err := r.Servers(t.Context()); return err == nil && list[1].State == status.Away })
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
		do(t, w, command.Set, key, "acknowledged", "OK")
	}
	d.broken.Store(true)
	require.Eventually(t, "the failure to be recorded", func() bool { return r.recovery.journalErr() != nil })
	require.ErrorContains(t, r.Healthy(), "the disk is gone", "BUSY", "reopened")
	do(t, w, command.Get, "k", "", "v")
	reply, _ := w.do(t, step.Input{Cmd: command.Set, Key: []byte("k"), Args: command.Args{Value: []byte("refused")}})
	if reply.Fault != fault.NoJournal {
		t.Errorf("a write is answered %+v", reply)
	}
	if c, err := r.Convergence(t.Context()); err != nil || c.Converged {
		t.Errorf("converged %+v, error %v", c, err)
	}
	require.Equal(t, gauge(t, registry, "ds_journal_failed"), 1)
	epoch := r.mu.core.(*coord.Core)
	d.broken.Store(false)
	// The new core refuses servers until it serves, and the fake servers dial only once.
	require.Eventually(t, "the recovery", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.recovery.failure == nil && r.mu.core.Serving()
	})
	if r.mu.core == core(epoch) {
		t.Fatal("the failed core was not replaced")
	}
	for n := range 3 {
		startServer(t, r, n, servers[n].records)
	}
	// The fake servers have no apply sequence, so they count as rolled back.
	awaitServers(t, r, status.Behind)
	do(t, w, command.Get, "k", "", "v")
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
		do(t, w, command.Get, key, "", "acknowledged")
	}
	do(t, w, command.Set, "k", "again", "OK")
	require.Equal(t, gauge(t, registry, "ds_journal_failed"), 0)
}

func gauge(t *testing.T, from prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := from.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no %s", name)
	return 0
}

// startWriting starts a router with a fake core that journals each request.
func startWriting(t *testing.T, cfg Config) (*Router, *fakeCore) {
	c := newFakeCore()
	c.react = func(in *step.Input, e *step.Effects) {
		if in.Kind == step.InRequest {
			c.write(e, "k", "v")
		}
	}
	return startFake(t, cfg, c), c
}

// After a journal failure the old core is retired, links are closed, and the new core has the synced rows.
func TestTheCoreIsReplaced(t *testing.T) {
	d := newFaultyDisk("")
	r, first := startWriting(t, testConfig(d))
	conn := dial(t, r)
	write(t, conn, frame(1, "hello"))
	first.next(t, step.InHello)
	first.handed = 7
	second := newFakeCore()
	r.newCore = func(cfg step.Config) core { second.cfg = cfg; return second }
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	first.next(t, step.InJournalFailed)
	d.broken.Store(false)
	second.next(t, step.InJournalSynced)
	if _, err := conn.Read(make([]byte, 1)); err == nil {
		t.Error("the link outlived the core")
	}
	if second.cfg.Epoch != first.cfg.Epoch+1 || second.restored["start"] != "1" || !first.retired {
		t.Errorf("epoch %d after %d, rows %v, retired %v", second.cfg.Epoch, first.cfg.Epoch, second.restored, first.retired)
	}
	if second.handed != 7 {
		t.Errorf("the next core inherits %d bytes of values that clients are being given, want 7", second.handed)
	}
	r.step([]step.Input{{Kind: step.InRequest}})
	second.next(t, step.InRequest)
}

// The disk passes the probe, but fails whenever the journal uses it.
func TestRepeatedJournalFailuresStopTheRouter(t *testing.T) {
	d := newFaultyDisk(".log")
	r, _ := startWriting(t, testConfig(d))
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	if err := r.Wait(context.Background()); !errors.Is(err, journal.ErrReopenLimit) || r.Healthy() == nil || r.Ready() == nil {
		t.Errorf("error %v, healthy %v", err, r.Healthy())
	}
	r.TurnOff()
}

// A graceful shutdown does not wait for a broken disk.
func TestShutdownWithBrokenJournal(t *testing.T) {
	d := newFaultyDisk("")
	r, _ := startWriting(t, testConfig(d))
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	require.Eventually(t, "the failure", func() bool { return r.Healthy() != nil })
	r.TurnOff()
	d.broken.Store(false)
	startWriting(t, testConfig(d)) // the volume's lock was released
}

// Reopening is retried repeatedly, but its log messages are rate-limited.
func TestReopenLogsAreRateLimited(t *testing.T) {
	const maxLines = 6 // per minute
	logs, seen := observer.New(zap.InfoLevel)
	d := newFaultyDisk("")
	cfg := testConfig(d)
	cfg.Log = zap.New(logs)
	r, _ := startWriting(t, cfg)
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	// Each attempt syncs a file and its directory.
	require.Eventually(t, "more attempts than lines", func() bool { return d.failed.Load() > 2*(maxLines+1) })
	logged := map[string]int{}
	for _, line := range seen.All() {
		logged[line.Message]++
	}
	for message, n := range logged {
		if n > maxLines {
			t.Errorf("said %d times: %s", n, message)
		}
	}
	if logged["reopening the journal failed; will retry"] == 0 {
		t.Errorf("the log says only %v", logged)
	}
}
