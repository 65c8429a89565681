package search

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
)

// startCrowdedRig returns an indexer that has room for 1.25 times the index a, which has 3,000 documents.
func startCrowdedRig(t *testing.T) *rig {
	store := newFakeStore(1)
	store.fill("a", 3000)
	r := startRig(t, store)
	r.create("a")
	r.expectCount("a", 3000)
	r.stop()
	bytes := r.describe("a").Bytes
	r = startRig(t, store, func(s *indexer) { s.budget.Rows = bytes * 5 / 4 })
	r.expectCount("a", 3000)
	return r
}

func (r *rig) expectOverLimit(name string) {
	r.t.Helper()
	r.expectError("ft.search "+name+" *", "--search-memory")
	r.expectError("ft.info "+name, "--search-memory")
	require.Equal(r.t, r.describe(name).State, indexerlink.OverLimit)
}

func TestLargestIndexGivesWayUntilAnotherIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startCrowdedRig(t)
		r.store.fill("b", 1500)
		r.create("b")
		r.expectCount("b", 1500)
		r.expectOverLimit("a")

		reads := r.store.count(&r.store.reads)
		for range 15 {
			r.store.fill("a", 1)
			pass(time.Minute)
		}
		require.Equal(t, r.store.count(&r.store.reads), reads) // no attempt to build it
		r.expect("ft.dropindex b", "OK")
		pass(2 * time.Second)
		r.expectCount("a", 3000)
	})
}

func TestFreedIndexReturnsWhenItsDataHasShrunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startCrowdedRig(t)
		r.store.fill("a", 7000)
		r.expectOverLimit("a")
		pass(5 * time.Second)
		listings := r.store.count(&r.store.listings)
		pass(time.Minute)
		require.Equal(t, r.store.count(&r.store.listings), listings) // nothing has changed

		for i := 2000; i < 7000; i++ {
			r.store.set(fmt.Sprint("a", i), nil)
		}
		pass(5 * time.Second)
		r.expectCount("a", 2000)
	})
}

func TestRetiredIndexGivesWayFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startCrowdedRig(t)
		r.expect("ft.dropindex a", "OK")
		r.store.fill("b", 3000)
		r.create("b")
		r.expectCount("b", 3000)
	})
}

func TestFreedIndexCanBeDroppedWithItsDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startCrowdedRig(t)
		r.store.fill("a", 7000)
		r.expectOverLimit("a")
		r.expect("ft.dropindex a DD", "OK")
		r.create("a")
		r.expectCount("a", 0)
	})
}

// The estimate for a freed index can be too low. Its attempt must then fail without harm to an index that answers.
func TestRebuildDisplacesNoOtherIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 600)
		r.store.fill("b", 400)
		r.create("a")
		r.create("b")
		r.expectCount("a", 600)
		r.expectCount("b", 400)
		synctest.Wait()
		reads := r.store.count(&r.store.reads)

		r.mu.Lock()
		a, b := r.mu.indexes["a"], r.mu.indexes["b"]
		r.budget.Rows = a.stats.Memory + b.stats.Memory/2
		b.stats.Memory /= 10 // from which the estimate follows
		r.freeLocked(b)
		r.mu.Unlock()
		pass(time.Minute)
		require.Equal(t, r.store.count(&r.store.reads) > reads, true)
		r.expectCount("a", 600)
		r.expectOverLimit("b")
	})
}

func TestFreedIndexReturnsAfterAFailedCensus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 10)
		r.create("a")
		r.expectCount("a", 10)
		synctest.Wait()
		r.store.locked(func() { r.store.listErr = errNoServer })
		r.mu.Lock()
		r.freeLocked(r.mu.indexes["a"])
		r.mu.Unlock()
		pass(5 * time.Second)
		r.expectOverLimit("a")
		r.store.locked(func() { r.store.listErr = nil })
		pass(time.Minute)
		r.expectCount("a", 10)
	})
}
