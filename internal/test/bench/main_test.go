//go:build linux

package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The control target re-executes this binary.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "control" {
		main()
		return
	}
	os.Exit(m.Run())
}

func TestRows(t *testing.T) {
	if got := rowsOf(100, "SET/*/P1,GET/100/*,*/1024/*"); !slices.Equal(got, []row{{"SET", 100, 1}, {"GET", 100, 1}, {"GET", 100, 16}}) {
		t.Errorf("%v", got)
	}
	if got := rowsOf(100, "MIX/*/*,EVAL/*/*"); !slices.Equal(got, []row{{"MIX", 100, 16}, {"EVAL", 100, 1}}) {
		t.Errorf("%v", got)
	}
}

func TestIdleTime(t *testing.T) {
	got, err := idleTime([]byte("cpu  100 200 300 400 50 0 10 0 0 0\ncpu0 1 2 3 4 5 0 0 0 0 0\n"))
	if got != 4500*time.Millisecond || err != nil {
		t.Errorf("%v, %v", got, err)
	}
}

// TestAllTargetsRun is a smoke test. It is too short to yield meaningful numbers.
func TestAllTargetsRun(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	name := filepath.Join(t.TempDir(), "run.json")
	err := run(t.Context(), []string{"-rows", "*/100/P1", "-rounds", "1", "-seconds", "0.2", "-keys", "1000", "-json", name})
	require.NoError(t, err)
	r, err := results.Read(name)
	require.NoError(t, err)
	var who []string
	for _, turn := range r.Turns {
		who = append(who, turn.Row+" "+turn.Party)
		if turn.PerSecond <= 0 || turn.Half <= 0 || turn.Half > turn.Longest {
			t.Errorf("%+v", turn)
		}
	}
	slices.Sort(who)
	if want := []string{
		"GET/100/P1 control", "GET/100/P1 redis", "GET/100/P1 redis-replica", "GET/100/P1 store", "GET/100/P1 store-relaxed", "GET/100/P1 trio",
		"SET/100/P1 control", "SET/100/P1 redis", "SET/100/P1 redis-replica", "SET/100/P1 store", "SET/100/P1 store-relaxed", "SET/100/P1 trio",
	}; !slices.Equal(who, want) {
		t.Errorf("%q", who)
	}
}

// TestShapes is a smoke test. The load generator fails on any error reply.
func TestShapes(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	if err := run(t.Context(), []string{"shapes", "-parties", "store", "-rounds", "1", "-seconds", "0.02", "-keys", "1000"}); err != nil {
		t.Error(err)
	}
}

// TestCollections is a smoke test.
func TestCollections(t *testing.T) {
	if err := run(t.Context(), []string{"collections", "-members", "500", "-rounds", "1", "-seconds", "0.02", "-keys", "1000"}); err != nil {
		t.Error(err)
	}
}

// TestLargeData is a smoke test.
func TestLargeData(t *testing.T) {
	if err := run(t.Context(), []string{"much", "-keys", "1000", "-seconds", "0.1", "-reference", "store"}); err != nil {
		t.Error(err)
	}
}

// TestTLS is a smoke test.
func TestTLS(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	difftest.Need(t, "redis-benchmark", "redis-tools")
	if err := run(t.Context(), []string{"tls", "-keys", "1000", "-seconds", "0.1", "-rounds", "1", "-connections", "2"}); err != nil {
		t.Error(err)
	}
}
