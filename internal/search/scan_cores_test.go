package search

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestVectorSearchesTakeTurnsOnTheirCores(t *testing.T) {
	const cores, searches, steps, step = 2, 6, 10, 10 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var computing, begun atomic.Int32
		compute := func(stop func() error) error {
			for i := range steps {
				if err := stop(); err != nil {
					return err
				}
				if i == 0 {
					begun.Add(1)
				}
				if n := computing.Add(1); n > cores {
					t.Errorf("%d searches compute at once", n)
				}
				pass(step)
				computing.Add(-1)
			}
			if begun.Load() < searches {
				t.Error("a search has ended before another got its turn")
			}
			return nil
		}
		limitCores := func(s *indexer) { s.scanCores = make(scanCores, cores) }
		r := startRig(t, newFakeStore(1), replaceSearch(9999, compute), limitCores)
		names := []string{"a", "b"}
		for _, name := range names {
			r.expect("ft.create "+name+" SCHEMA v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2", "OK")
			r.expectCount(name, 0)
		}
		var clients sync.WaitGroup
		for i := range searches {
			clients.Go(func() {
				r.expect("ft.search "+names[i%2]+" *=>[KNN␣1␣@v␣$q] PARAMS 2 q xy DIALECT 2 TIMEOUT 9999", "0")
			})
		}
		clients.Wait()
		require.Equal(t, len(r.indexer.scanCores), 0)
	})
}
