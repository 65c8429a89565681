package router

import (
	"math"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestHeapLimitIsLowerWhileTheIndexerRuns(t *testing.T) {
	const usual, indexerBytes = math.MaxInt64 / 2, 1 << 30 // other tests share the process
	t.Setenv("GOMEMLIMIT", "")
	before := debug.SetMemoryLimit(usual)
	defer debug.SetMemoryLimit(before)
	synctest.Test(t, func(t *testing.T) {
		r := newIndexerRig(t)
		r.memory = indexerBytes
		r.ShareHeapLimit()
		require.Equal(t, debug.SetMemoryLimit(-1), usual)
		r.setIndexes(true)
		require.Equal(t, debug.SetMemoryLimit(-1), usual-indexerBytes)
		r.setIndexes(false)
		r.wantPhaseAfter(2*indexerLinger, IndexerNotNeeded)
		require.Equal(t, debug.SetMemoryLimit(-1), usual)
	})
}

// An indexer that can't start holds its memory and fails the verdict, but no probe.
func TestRouterBesideABrokenIndexer(t *testing.T) {
	x := newIndexerRig(t)
	x.memory = 1 << 20
	x.broken.Store(true)
	cfg := testConfig(vfs.NewMem())
	cfg.Indexer = x.Indexer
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

	x.setIndexes(true)
	require.Equal(t, readReserve(), x.memory)
	require.Eventually(t, "the problem", func() bool {
		return slices.ContainsFunc(r.Report(t.Context(), false).Problems, func(p health.Problem) bool {
			return p.Say == "The indexer does not run"
		})
	})
	require.NoError(t, r.Healthy())
	require.NoError(t, r.Leads())
}
