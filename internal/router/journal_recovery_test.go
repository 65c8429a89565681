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
)

// disk is a file system whose syncs fail while it is broken, or take long.
type disk struct {
	vfs.FS
	broken atomic.Bool
	delay  atomic.Int64  // nanoseconds that a sync takes longer, until it is healed
	healed chan struct{} // closed when it is
	failed atomic.Int64  // syncs
	only   string        // what the names of the files end with that are concerned
}

func newDisk(only string) *disk {
	d := &disk{only: only, healed: make(chan struct{})}
	d.FS = errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		switch op.Kind {
		case errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo:
			if !strings.HasSuffix(op.Path, d.only) {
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

// patience is how long a test waits for what must come; only a failing test gets there.
const patience = 30 * time.Second

func await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	deadline := time.After(patience)
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("%s did not come about", what)
		}
	}
}

func do(t *testing.T, w *waiter, do *command.Command, key, value, want string) {
	t.Helper()
	reply, body := w.do(t, step.Input{Cmd: do, Key: []byte(key), Value: []byte(value)})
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

// TestJournalFailsAndIsOpenedAgain: what needs no journal is served while its disk is broken, and
// afterwards everything that was acknowledged is there.
func TestJournalFailsAndIsOpenedAgain(t *testing.T) {
	d := newDisk("")
	cfg := testConfig(d)
	registry := prometheus.NewRegistry()
	cfg.Metrics = registry
	r := startReal(t, cfg)
	var servers []*fakeServer
	for n := range 3 {
		servers = append(servers, startServer(t, r, n))
	}
	awaitServers(t, r, status.InSync)
	w := newWaiter(r)
	do(t, w, command.Set, "k", "v", "OK")
	servers[1].stop()
	await(t, "server 1 away", func() bool { list, err := r.Servers(t.Context()); return err == nil && list[1].State == status.Away })
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
		do(t, w, command.Set, key, "acknowledged", "OK")
	}
	d.broken.Store(true)
	await(t, "the failure, with the mend", func() bool { return r.broken() != nil })
	wantText(t, r.Healthy(), "the disk is gone", "BUSY", "opened again")
	do(t, w, command.Get, "k", "", "v")
	reply, _ := w.do(t, step.Input{Cmd: command.Set, Key: []byte("k"), Value: []byte("refused")})
	if reply.Fault != fault.NoJournal {
		t.Errorf("a write is answered %+v", reply)
	}
	if c, err := r.Convergence(t.Context()); err != nil || c.Converged {
		t.Errorf("converged %+v, error %v", c, err)
	}
	if v := gauge(t, registry, "ds_journal_failed"); v != 1 {
		t.Errorf("ds_journal_failed is %v", v)
	}
	epoch := r.mu.core.(*coord.Core)
	d.broken.Store(false)
	// Before it serves, the new core refuses servers, and these dial once.
	await(t, "the mending, to the end", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.mu.broken == nil && r.mu.core.Serving()
	})
	if r.mu.core == core(epoch) {
		t.Fatal("the failed core goes on")
	}
	for n := range 3 {
		startServer(t, r, n, servers[n].records)
	}
	awaitServers(t, r, status.Behind) // these know no apply sequence: they count as rolled back
	do(t, w, command.Get, "k", "", "v")
	for _, key := range []string{"a", "b", "c", "d", "e", "f"} {
		do(t, w, command.Get, key, "", "acknowledged")
	}
	do(t, w, command.Set, "k", "again", "OK")
	if v := gauge(t, registry, "ds_journal_failed"); v != 0 {
		t.Errorf("ds_journal_failed is %v", v)
	}
}

func wantText(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, p := range parts {
		if err == nil || !strings.Contains(err.Error(), p) {
			t.Errorf("error %v does not say %q", err, p)
		}
	}
}

func gauge(t *testing.T, from prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := from.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("there is no %s", name)
	return 0
}

// startWriting is a router with a scripted core that journals each request.
func startWriting(t *testing.T, cfg Config) (*Router, *fakeCore) {
	c := newFakeCore()
	c.react = func(in *step.Input, e *step.Effects) {
		if in.Kind == step.InRequest {
			c.write(e, "k", "v")
		}
	}
	return startFake(t, cfg, c), c
}

// TestTheCoreIsReplaced: the failed core answers its last, links are closed, and the next one has
// what was synced.
func TestTheCoreIsReplaced(t *testing.T) {
	d := newDisk("")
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

// TestADiskThatFailsAgainAndAgainEndsTheRouter: it looks well until the journal uses it.
func TestADiskThatFailsAgainAndAgainEndsTheRouter(t *testing.T) {
	d := newDisk(".log")
	r, _ := startWriting(t, testConfig(d))
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	if err := r.Wait(context.Background()); !errors.Is(err, journal.ErrSpent) || r.Healthy() == nil || r.Ready() == nil {
		t.Errorf("error %v, healthy %v", err, r.Healthy())
	}
	r.TurnOff()
}

// TestOffWhileTheJournalIsBroken: an orderly end does not wait for a disk.
func TestOffWhileTheJournalIsBroken(t *testing.T) {
	d := newDisk("")
	r, _ := startWriting(t, testConfig(d))
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	await(t, "the failure", func() bool { return r.Healthy() != nil })
	r.TurnOff()
	d.broken.Store(false)
	startWriting(t, testConfig(d)) // the volume was given back
}

// TestABrokenDiskFillsNoLog: it is tried again and again, and the log says so a few times.
func TestABrokenDiskFillsNoLog(t *testing.T) {
	const most = 6 // within a minute
	logs, seen := observer.New(zap.InfoLevel)
	d := newDisk("")
	cfg := testConfig(d)
	cfg.Log = zap.New(logs)
	r, _ := startWriting(t, cfg)
	d.broken.Store(true)
	r.step([]step.Input{{Kind: step.InRequest}})
	// Each attempt syncs a file and its folder.
	await(t, "more attempts than lines", func() bool { return d.failed.Load() > 2*(most+1) })
	said := map[string]int{}
	for _, line := range seen.All() {
		said[line.Message]++
	}
	for message, n := range said {
		if n > most {
			t.Errorf("said %d times: %s", n, message)
		}
	}
	if said["the journal can't be opened again yet"] == 0 {
		t.Errorf("the log says only %v", said)
	}
}
