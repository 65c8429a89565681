package router

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/test/require"
)

// An indexer that can't start holds its memory and fails the verdict, but no probe.
func TestRouterBesideABrokenIndexer(t *testing.T) {
	const memory = 1 << 20
	t.Setenv("PATH", t.TempDir()) // dsctl is missing
	x := children.NewIndexer(children.Env{SearchMemory: memory, Log: zap.NewNop()})
	t.Cleanup(x.Stop)
	cfg := testConfig(vfs.NewMem())
	cfg.Indexer = x
	r := New(cfg)
	require.NoError(t, r.Start(t.Context()))
	defer r.TurnOff()
	readReserve := func() int64 {
		r.step(nil)
		r.mu.Lock()
		defer r.mu.Unlock()
		return r.mu.effects.IndexerBytes
	}
	require.Equal(t, readReserve(), 0)
	require.Equal(t, r.Report(t.Context(), false).Search, nil)

	x.RecordIndexes(true)
	require.Equal(t, readReserve(), memory)
	require.Eventually(t, "the problem", func() bool {
		return slices.ContainsFunc(r.Report(t.Context(), false).Problems, func(p health.Problem) bool {
			return p.Say == "The indexer does not run"
		})
	})
	require.NoError(t, r.Healthy())
	require.NoError(t, r.Leads())
}
