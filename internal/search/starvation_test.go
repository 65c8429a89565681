package search

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// overtakingStore rewrites the oldest documents before each read, as a bulk update does that is faster than a search.
type overtakingStore struct {
	*fakeStore
	documents int
	stride    int // the writes before each read
	written   int
}

func (s *overtakingStore) read(ctx context.Context, keys []string, use func(int, reading) error) error {
	s.locked(func() {
		for range s.stride {
			s.setLocked(fmt.Sprint("a", s.written%s.documents), hash("t", "x"))
			s.written++
		}
	})
	return s.fakeStore.read(ctx, keys, use)
}

func TestSearchOutrunsABulkUpdate(t *testing.T) {
	for _, c := range []struct{ limit, stride int }{{10, 3}, {10, 40}, {200, 40}} {
		synctest.Test(t, func(t *testing.T) {
			store := &overtakingStore{fakeStore: newFakeStore(1), documents: 2000}
			store.latency = time.Millisecond
			store.fill("a", store.documents)
			r := startRig(t, store.fakeStore, func(s *indexer) { s.store = store })
			r.create("a")
			r.expectCount("a", store.documents)
			store.locked(func() { store.stride = c.stride })

			reply := r.ask(fmt.Sprint("ft.search a * LIMIT 0 ", c.limit))
			require.Equal(t, len(reply.Items), 1+2*c.limit)
			if reads := store.count(&store.written) / c.stride; reads > 8 {
				t.Errorf("%+v: the search has needed %d round trips for its documents", c, reads)
			}
		})
	}
}

func TestKeyIsNotReadWithEachCutOnceItIsCalm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.latency = time.Millisecond
		store.fill("a", 1)
		r := startRig(t, store)
		r.create("a")
		r.expectCount("a", 1)
		countBusy := func() int {
			r.mu.Lock()
			defer r.mu.Unlock()
			return len(r.mu.indexes["a"].tracker.Busy.Select(r.mu.nextCut))
		}

		var writer sync.WaitGroup
		writer.Go(func() {
			for range 500 {
				store.set("a0", &record{fields: map[string]string{"t": "x"}, paged: true})
				pass(store.latency / 10)
			}
		})
		for range 3 {
			r.expectCount("a", 1)
		}
		writer.Wait()
		require.Equal(t, countBusy(), 1)
		for range 100 {
			r.expectCount("a", 1)
		}
		require.Equal(t, countBusy(), 0)
	})
}
