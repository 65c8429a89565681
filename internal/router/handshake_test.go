package router

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/transport/link"
)

// Whoever does not know the secret is told nothing, and the core does not hear what it says.
// However many come, the log says so a few times.
func TestStrangersAreTurnedAway(t *testing.T) {
	c := newFakeCore()
	cfg := testConfig(vfs.NewMem())
	registry, file := prometheus.NewRegistry(), filepath.Join(t.TempDir(), "secret")
	seen, said := observer.New(zap.WarnLevel)
	cfg.SecretFile, cfg.Metrics, cfg.Log = file, registry, zap.New(seen)
	r := startFake(t, cfg, c)
	const strangers = 20
	for range strangers {
		conn := approach(t, r)
		if err := link.Authenticate(conn, link.Server, []byte("a guess"), proofTimeout); err != link.ErrSecret {
			t.Fatalf("a stranger finds %v", err)
		}
		conn.Write(frame(1, "hello")) // it is closed, now or soon
		if n, _ := conn.Read(make([]byte, 1)); n > 0 {
			t.Fatal("a stranger is answered")
		}
	}
	if n := counters(t, registry)["ds_strangers_total"]; n != strangers {
		t.Errorf("%v strangers are counted", n)
	}
	lines := said.FilterLevelExact(zapcore.WarnLevel).FilterMessageSnippet("does not know the secret").Len()
	if lines == 0 || lines == strangers {
		t.Errorf("%d lines tell of %d strangers", lines, strangers)
	}

	known, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	conn := approach(t, r)
	if err := link.Authenticate(conn, link.Server, known[:len(known)-1], proofTimeout); err != nil {
		t.Fatal(err)
	}
	write(t, conn, frame(1, "hello"))
	c.next(t, step.InHello)
	if n := c.count(step.InHello); n > 0 {
		t.Errorf("the core has heard %d strangers", n)
	}
}

func TestStrangersDoNotKeepServersOut(t *testing.T) {
	c := newFakeCore()
	r := startFake(t, testConfig(vfs.NewMem()), c)
	first := approach(t, r)
	for range 2 * maxLinks {
		approach(t, r)
	}
	write(t, dial(t, r), frame(1, "hello"))
	c.next(t, step.InHello)
	first.SetReadDeadline(time.Now().Add(proofTimeout / 2)) // before the router would give up on it anyway
	for err := error(nil); err == nil; {
		if _, err = first.Read(make([]byte, 100)); os.IsTimeout(err) {
			t.Error("the oldest stranger is there still")
		}
	}
}
