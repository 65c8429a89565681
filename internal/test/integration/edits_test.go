package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	// editInterval is the minimum time between two edits of a key.
	editInterval = 20 * time.Millisecond
	// editsPerFault is the number of acknowledged edits of each key that shows that a fault was exercised.
	editsPerFault = 10
	// distantExpiry is in the year 2100, in Unix seconds.
	distantExpiry = 4102444800
)

// Clients edit documents and strings of 1 to 200 kB, and with -full of 5 MB, while processes are killed. All
// values must equal their models, in the store and after each of the data tools.
func TestEditsSurviveFaultsAndTransfers(t *testing.T) {
	t.Parallel()
	archive := filepath.Join(t.TempDir(), "archive")
	flags := []string{"--heartbeat", "100ms", "--sweep-interval", "500ms", "--archive", archive}
	s := defineStore(t, testbed.Config{Routers: 3, Flags: flags})
	require.NoError(t, s.StartInSync(s.ctx))
	editors := s.createEditors()
	s.editDuring(editors,
		func() { s.Servers[0].Kill() },
		func() { s.start(0); s.awaitInSync() },
		func() { s.Servers[1].Kill(); require.NoError(t, os.RemoveAll(s.Servers[1].Dir)) },
		func() { s.start(1); s.awaitRefill() },
		func() { s.leader().Kill() },
		func() { s.Servers[2].Kill() },
		func() { s.start(2); s.awaitInSync() },
	)
	router := s.leader().Flag("--clients")
	checkEditors(t, "the store", router, editors)

	backup, exported := filepath.Join(t.TempDir(), "backup.rdb"), filepath.Join(t.TempDir(), "exported.rdb")
	runDsctl(t, binaries, "--addr", router, "backup", backup)
	s.awaitRestorePoint(archive)
	runDsctl(t, binaries, "export", archive, "--rdb", exported)
	target := defineStore(t, testbed.Config{})
	require.NoError(t, target.StartInSync(s.ctx))
	for _, source := range []string{backup, archive, exported} {
		runDsctl(t, binaries, "--addr", target.Clients(), "restore", source)
		checkEditors(t, filepath.Base(source), target.Clients(), editors)
		require.NoError(t, target.client.FlushAll(s.ctx).Err())
	}
	target.copyFrom(router)
	checkEditors(t, "the copy", target.Clients(), editors)
}

// copyFrom runs dsctl copy until it has copied and verified all keys of another store.
func (s *scenario) copyFrom(address string) {
	args := []string{"--addr", s.Clients(), "--timeout", "1m", "copy", "--from", "redis://" + address}
	p := &testbed.Program{Name: "copy", Binary: binaries.Dsctl, Args: args}
	require.NoError(s.T, p.Start())
	defer p.Kill()
	s.awaitLog(p, "the initial copy is complete")
	require.NoError(s.T, p.Stop())
}

// awaitRefill waits until a server that has started on an empty volume has all its replicas again.
func (s *scenario) awaitRefill() {
	hasNoticed := func(p *testbed.Program) bool {
		return strings.Contains(strings.Join(p.Log(), "\n"), "server was wiped")
	}
	s.until("a leader has noticed the wipe", func(context.Context) (bool, string) {
		return slices.ContainsFunc(s.Routers, hasNoticed), "no router has logged it"
	})
	s.awaitInSync()
}

// awaitRestorePoint waits until the archive has all acknowledged writes.
func (s *scenario) awaitRestorePoint(archive string) {
	require.NoError(s.T, s.client.Set(s.ctx, "last", "archived", 0).Err())
	s.until("the archive has the last write", func(ctx context.Context) (bool, string) {
		out, err := exec.CommandContext(ctx, binaries.Dsctl, "export", archive, "--match", "last").CombinedOutput()
		return err == nil && strings.Contains(string(out), `"archived"`), string(out)
	})
}

// editor is the only client of a key.
type editor struct {
	key          string
	model        editedValue
	db           *redis.Client
	rng          *rand.Rand
	expiry       int64 // the key's, in Unix seconds
	acknowledged atomic.Int64
}

// createEditors writes a document and a string of each size.
func (s *scenario) createEditors() (editors []*editor) {
	seed := rand.Uint64()
	s.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	add := func(key string, model editedValue) {
		e := &editor{key: key, model: model, db: s.connect(0), rng: rand.New(rand.NewPCG(rng.Uint64(), 0)), expiry: distantExpiry}
		s.retry("write "+key, func(ctx context.Context) error { return e.db.Do(ctx, model.writeCommand(key)...).Err() })
		editors = append(editors, e)
	}
	sizes := []int{1000, 30_000, 200_000}
	if *full {
		sizes = append(sizes, 5_000_000)
	}
	for _, size := range sizes {
		add(fmt.Sprint("document:", size), drawDocument(rng, size))
		add(fmt.Sprint("string:", size), new(editedString(drawLetters(rng, size))))
	}
	return editors
}

// editDuring runs the editors, and injects the faults in turn. All editors make progress after each.
func (s *scenario) editDuring(editors []*editor, faults ...func()) {
	var running sync.WaitGroup
	stop := make(chan struct{})
	defer running.Wait()
	defer close(stop)
	for _, e := range editors {
		running.Go(func() {
			err := e.run(s.ctx, stop)
			if err != nil {
				s.Errorf("%s: %v", e.key, err)
			}
		})
	}
	awaitEdits := func() {
		var goals []int64
		for _, e := range editors {
			goals = append(goals, e.acknowledged.Load()+editsPerFault)
		}
		for i, e := range editors {
			s.until("edits of "+e.key, func(context.Context) (bool, string) {
				return s.Failed() || e.acknowledged.Load() >= goals[i], "too few"
			})
		}
	}
	awaitEdits()
	for _, inject := range faults {
		inject()
		awaitEdits()
	}
}

// run edits the key until stop is closed.
func (e *editor) run(ctx context.Context, stop <-chan struct{}) error {
	for {
		select {
		case <-stop:
			return nil
		case <-time.After(editInterval):
		}
		command, apply := e.model.drawEdit(e.rng, e.key)
		failure := e.db.Do(ctx, command...).Err()
		if failure == nil {
			apply()
			e.acknowledged.Add(1)
			continue
		}
		if redis.HasErrorPrefix(failure, "WRONGTYPE") || strings.HasPrefix(failure.Error(), "ERR") {
			return fmt.Errorf("%.60q: %w", command, failure)
		}
		err := e.resolveEdit(ctx, apply)
		if err != nil {
			return fmt.Errorf("after %s failed with %q: %w", command[0], failure, err)
		}
	}
}

// resolveEdit updates the model after an edit has failed, which must have its whole effect or none. It first
// writes the key again, so that the edit cannot take effect later.
func (e *editor) resolveEdit(ctx context.Context, apply func()) error {
	var stored string
	err := testbed.Retry(ctx, waitTimeout, "read the key", func(ctx context.Context) error {
		e.expiry++
		err := e.db.Do(ctx, "EXPIREAT", e.key, e.expiry).Err()
		if err == nil {
			stored, err = e.db.Do(ctx, e.model.readCommand(e.key)...).Text()
		}
		return err
	})
	if err != nil || stored == e.model.text() {
		return err
	}
	apply()
	return e.compare(stored)
}

func (e *editor) compare(stored string) error {
	want := e.model.text()
	if stored == want {
		return nil
	}
	at := 0
	for at < min(len(stored), len(want)) && stored[at] == want[at] {
		at++
	}
	return fmt.Errorf("it has %d bytes and %.40q at offset %d, want %d bytes and %.40q", len(stored), stored[at:], at, len(want), want[at:])
}

// checkEditors compares the keys of a store with the models.
func checkEditors(t *testing.T, origin, address string, editors []*editor) {
	t.Helper()
	db := load.PatientClient(address, 0)
	defer db.Close()
	for _, e := range editors {
		stored, err := db.Do(t.Context(), e.model.readCommand(e.key)...).Text()
		if err == nil {
			err = e.compare(stored)
		}
		if err != nil {
			t.Fatalf("%s: %s: %v", origin, e.key, err)
		}
	}
}
