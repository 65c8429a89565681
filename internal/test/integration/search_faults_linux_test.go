package integration

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

const (
	// windowSize is the number of documents that a slidingWindow keeps.
	windowSize = 20
	// searchPace is the pause of the clients that run beside a fault.
	searchPace = 10 * time.Millisecond //lint:duration paces the load
)

// slidingWindow is a writer that adds numbered documents and deletes the oldest, and a searcher at each router. At
// any moment the numbers are consecutive, so a search that mixes two moments or misses a change shows a gap.
type slidingWindow struct {
	*searchStore
	acknowledged atomic.Int64   // the number of the newest such document
	seen         []atomic.Int64 // by router: the newest number in its latest search
}

var windowSearch = searchCommand("window", "@n:[0 +inf]", "SORTBY n RETURN 1 n LIMIT 0 1000")

func nameWindowKey(n int64) string { return fmt.Sprint("window:", n) }

// startWindow returns a running window, and the function that stops its clients.
func (s *searchStore) startWindow() (w *slidingWindow, stop func()) {
	s.write(hashKind.defineIndex("window", "window:", "n NUMERIC"))
	for n := range int64(windowSize) {
		s.write([]any{"HSET", nameWindowKey(n), "n", n})
	}
	w = &slidingWindow{searchStore: s, seen: make([]atomic.Int64, len(s.routers))}
	w.acknowledged.Store(windowSize - 1)
	writer := s.connect(s.addresses...)
	clients := []func(context.Context){func(ctx context.Context) { w.keepWriting(ctx, writer) }}
	for router, address := range s.addresses {
		db := s.connect(address)
		clients = append(clients, func(ctx context.Context) { w.keepSearching(ctx, db, &w.seen[router]) })
	}
	stop = load.Background(s.Context(), clients...)
	s.Cleanup(stop)
	return w, stop
}

func (w *slidingWindow) keepWriting(ctx context.Context, db *redis.Client) {
	for n := w.acknowledged.Load() + 1; load.Sleep(ctx, searchPace); n++ {
		// The test's context lets a write finish when the clients are stopped.
		err := writePatiently(w.Context(), db, []any{"HSET", nameWindowKey(n), "n", n})
		if err == nil {
			w.acknowledged.Store(n)
			err = writePatiently(w.Context(), db, []any{"DEL", nameWindowKey(n - windowSize)})
		}
		if err != nil {
			w.Errorf("writing document %d: %v", n, err)
			return
		}
	}
}

func (w *slidingWindow) keepSearching(ctx context.Context, db *redis.Client, seen *atomic.Int64) {
	for load.Sleep(ctx, searchPace) {
		atLeast := max(w.acknowledged.Load(), seen.Load())
		reply, err := db.Do(ctx, windowSearch...).Result()
		if isTransient(err) {
			continue
		}
		if err != nil {
			w.Errorf("a search through %s: %v", db.Options().Addr, err)
			return
		}
		result := parseSearchResult(reply)
		newest, isWindow := parseWindow(result)
		if !isWindow || newest < atLeast {
			w.Errorf("after document %d, a search through %s shows %s", atLeast, db.Options().Addr, result)
			return
		}
		seen.Store(newest)
	}
}

// parseWindow returns the newest number of a result, and whether the store can have been in that state.
func parseWindow(result searchResult) (newest int64, isWindow bool) {
	if result.total != windowSize && result.total != windowSize+1 {
		return 0, false
	}
	var oldest int64
	_, _ = fmt.Sscanf(result.String(), "%d window:%d", new(int), &oldest)
	newest = oldest + int64(result.total) - 1
	want := searchResult{total: result.total}
	for n := oldest; n <= newest; n++ {
		want.hits = append(want.hits, searchHit{nameWindowKey(n), map[string]string{"n": fmt.Sprint(n)}})
	}
	return newest, result.String() == want.String()
}

// awaitProgress waits until each running router has shown several writes that were made after the call.
func (w *slidingWindow) awaitProgress() {
	w.Helper()
	goal := w.acknowledged.Load() + 5
	for router, p := range w.routers {
		require.Eventually(w.T, "searches through "+p.Name, func() bool {
			return w.Failed() || !p.Running() || w.seen[router].Load() >= goal
		})
	}
	if w.Failed() {
		w.FailNow()
	}
}

// checkKills kills the serving indexer, the leader and a server in turn. Afterwards the index must equal KEYS.
func checkKills(s *searchStore) {
	w, stop := s.startWindow()
	for _, p := range s.routers {
		s.awaitIndexer(p) // so that a follower is ready to lead
	}
	w.awaitProgress()
	for round := range sized(1, 10) {
		s.killIndexer(s.awaitLeader())
		w.awaitProgress()

		s.awaitLeader().Kill()
		if len(s.routers) > 1 {
			w.awaitProgress()
		}
		s.startProcesses()
		w.awaitProgress()

		if s.group != nil {
			s.group.Servers[round%len(s.group.Servers)].Kill()
			w.awaitProgress()
			s.startProcesses()
			w.awaitProgress()
		}
	}
	stop()
	s.expectIndexEqualsKeys("window")
	s.dropIndexAndDocuments("window")
}

// expectIndexEqualsKeys compares an index with the keys that begin with its name and a colon.
func (s *searchStore) expectIndexEqualsKeys(index string) {
	s.Helper()
	listed, indexed := map[any]bool{}, map[any]bool{}
	for _, key := range s.ask("KEYS", index+":*").([]any) {
		listed[key] = true
	}
	for _, hit := range s.search(index, "*", "NOCONTENT LIMIT 0 10000").hits {
		indexed[hit.key] = true
	}
	if !maps.Equal(listed, indexed) {
		s.Fatalf("KEYS has %v, and the index %v", listed, indexed)
	}
}

// checkLostWrite sends a write that no server can store, searches meanwhile, and kills the whole store. On a busy
// machine the router's journal may take the write first, and only then may a search have shown it.
func checkLostWrite(s *searchStore) {
	const searchTime = 200 * time.Millisecond //lint:duration a search that comes too late shows nothing
	s.write(hashKind.defineIndex("lost", "lost:", "state TAG"))
	for round := range sized(2, 20) {
		key := fmt.Sprint("lost:", round)
		s.writeLine("HSET %s state old", key)
		s.expectResult("1 "+key, "lost", "@state:{old}", "NOCONTENT")
		// The first write needs no read, and the router has the record for the second in its cache.
		write := [][]any{{"SET", key, "new"}, {"HSET", key, "state", "new"}}[round%2]
		writer, searcher := s.connect(s.addresses...), s.connect(s.addresses...)
		for _, p := range s.group.Servers {
			require.NoError(s.T, p.Signal(syscall.SIGSTOP))
		}
		var wasShown atomic.Bool
		stop := load.Background(s.Context(),
			func(ctx context.Context) { writer.Do(ctx, write...) },
			func(ctx context.Context) {
				for load.Sleep(ctx, searchPace) {
					reply, err := searcher.Do(ctx, searchCommand("lost", "@state:{old}", "LIMIT 0 0")...).Result()
					if err == nil && parseSearchResult(reply).total == 0 {
						wasShown.Store(true)
					}
				}
			})
		load.Sleep(s.Context(), searchTime)
		for _, p := range s.listPrograms() {
			p.Kill()
		}
		stop()
		s.startProcesses()
		s.expectLostOnlyIfHidden(key, wasShown.Load())
		s.writeLine("DEL %s", key)
	}
	s.dropIndexAndDocuments("lost")
}

// expectLostOnlyIfHidden checks a key of checkLostWrite after the restart.
func (s *searchStore) expectLostOnlyIfHidden(key string, wasShown bool) {
	s.Helper()
	isLost := s.ask("TYPE", key) == "hash" && s.ask("HGET", key, "state") == "old"
	s.Logf("the write to %s: shown %v, lost %v", key, wasShown, isLost)
	if isLost && wasShown {
		s.Fatalf("a search has shown a write to %s that the crash has undone", key)
	}
	hits := s.search("lost", "@state:{old}", "NOCONTENT").hits
	require.Equal(s.T, slices.ContainsFunc(hits, func(hit searchHit) bool { return hit.key == key }), isLost)
}
