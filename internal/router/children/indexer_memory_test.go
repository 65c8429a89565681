package children

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/synctest"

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
