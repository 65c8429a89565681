package search

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

func TestDefinitionsShowAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 1200)
		r.expect("ft.search a *", "a: no such index")
		r.expectError("ft.create odd SCHEMA t NOTATYPE")
		r.create("a")
		r.expect("ft._list", "a")
		r.expectCount("a", 1200)
		r.expect("ft.create a SCHEMA x TAG", "Index already exists")
		r.expect("ft.dropindex a", "OK")
		r.expect("ft._list", "")
		r.expect("ft.info a", "Unknown index name")
		r.expect("ft.dropindex a", "Unknown index name")
	})
}

func TestDroppedIndexKeepsItsRowsForAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 10)
		r.create("a")
		r.expectCount("a", 10)
		for _, c := range []struct {
			pause time.Duration
			reads int
		}{{retiredTime / 2, 10}, {retiredTime + 2*time.Second, 21}} {
			r.expect("ft.dropindex a", "OK")
			r.store.set("a-new", hash("t", "x"))
			pass(c.pause)
			r.create("a")
			r.expectCount("a", 11)
			require.Equal(t, r.store.count(&r.store.reads), c.reads)
		}
	})
}

func TestUserNeedsAllKeysOfAnIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.create("app:")
		for pattern, allowed := range map[string]bool{
			"*": true, "ap*": true, "app:*": true, "a?p*": true, "app:": false, "app:1*": false, `app:\*`: false, "app:?*": false, "b*": false,
		} {
			require.Equal(t, flatten(r.askAs(t.Context(), pattern, "ft._list")) == "app:", allowed)
			for _, command := range []string{"ft.search app: *", "ft.info app:", "ft.create app: PREFIX 1 app: SCHEMA t TAG"} {
				require.Equal(t, r.askAs(t.Context(), pattern, command).HasCode("NOPERM"), !allowed)
			}
		}
		require.ErrorContains(t, r.askAs(t.Context(), "b*", "ft.dropindex app:").Err(), "NOPERM")
	})
}

func TestUserNeedsEachPrefixOfAnIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const create = "ft.create both PREFIX 2 a b SCHEMA t TAG"
		r := startRig(t, newFakeStore(1))
		r.create("b")
		r.create("a")
		r.expect(create, "OK")
		r.expect("ft.create all SCHEMA t TAG", "OK")
		for patterns, names := range map[string]string{
			"": "", "a*": "a", "b*": "b", "c* b* a*": "a b both", "a b*": "b", "[a*": "", "a* *": "a all b both",
		} {
			require.Equal(t, flatten(r.askAs(t.Context(), patterns, "ft._list")), names)
			for _, command := range []string{"ft.search both *", "ft.info both", create} {
				isRefused := r.askAs(t.Context(), patterns, command).HasCode("NOPERM")
				require.Equal(t, isRefused, !strings.Contains(names, "both"))
			}
		}
		require.Equal(t, matchesAll(`a\*`, "a*"), false) // the pattern is one key
		require.Equal(t, matchesAll(`a\\*`, `a\`), true)
	})
}

// The listing of such an index also has keys that only share the beginning of its prefixes.
func TestIndexWithSeveralPrefixes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		prefixes := []string{"k:aa", "k:ab", "k:b", "k:other"}
		for _, prefix := range prefixes {
			r.store.fill(prefix, 1)
		}
		r.expect("ft.create x PREFIX 3 k:aa k:b k:ab SCHEMA t TAG", "OK")
		r.expectCount("x", 3)
		for _, prefix := range prefixes {
			r.store.fill(prefix, 2)
		}
		r.expectCount("x", 6)
		r.expect("ft.dropindex x DD", "OK")
		require.Equal(t, r.store.listKeys(), command.IndexesKey+" k:other0 k:other1")
	})
}

// Another router, a restore or a flush changes the definitions without a command of this indexer.
func TestDefinitionsFollowTheirKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		over := func(prefix string) string {
			return encodeDefinition([]string{"PREFIX", "1", prefix, "SCHEMA", "t", "TAG"})
		}
		r.store.fill("a", 1)
		r.store.fill("b", 2)
		r.store.set(command.IndexesKey, hash("x", over("a"), "twin", over("a")))
		r.expectCount("x", 1)
		r.store.set(command.IndexesKey, hash("x", over("b"), "twin", over("a")))
		r.expectCount("x", 2)
		pass(retiredTime + 2*time.Second)
		r.store.fill("a", 3)
		r.expectCount("twin", 3)

		r.store.locked(func() {
			clear(r.store.records)
			r.store.breakLogLocked()
		})
		r.expect("ft._list", "")
		r.store.set(command.IndexesKey, hash("x", over("b")))
		r.expectCount("x", 0) // the retired rows have seen the flush
	})
}

// One cut serves the searches of all indexes, so it must be durable for the first key that expires in any of them.
func TestCutIsDurableForTheEarliestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		first := readStoreClock() + 60_000
		for name, expiry := range map[string]int64{"a": first + 5000, "b": first, "c": 0} {
			r.store.set(name, &record{fields: map[string]string{"t": "x"}, expiry: expiry})
			r.create(name)
			r.expectCount(name, 1)
		}
		r.stop()
		r.mu.demand = map[string]int{"a": 1, "b": 1, "c": 1, "absent": 1}
		for range 30 { // for each order of the map
			require.Equal(t, (&intake{indexer: r.indexer}).planCut().expiry, first)
		}
	})
}

func TestInvalidDefinitionCanBeDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.set(command.IndexesKey, hash("odd", "no definition"))
		r.expectError("ft.search odd *", "can't use the definition")
		require.Equal(t, r.describe("odd").State, indexerlink.Invalid)
		r.expectError("ft.dropindex odd DD", "can't use the definition")
		// The keys of the index are unknown, so the user needs all keys.
		require.ErrorContains(t, r.askAs(t.Context(), "odd*", "ft.dropindex odd").Err(), "NOPERM")
		r.expect("ft.dropindex odd", "OK")
	})
}

func TestDropDeletesOnlyDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 700)
		r.store.set("b", hash("t", "x"))
		r.store.set("a-unindexed", hash("n", "no number"))
		r.create("a")
		r.expectCount("a", 700)
		r.store.locked(func() { r.store.afterList = func() { r.store.setLocked("a1", &record{}) } })
		r.expect("ft.dropindex a DD", "OK")
		r.store.Lock()
		defer r.store.Unlock()
		require.Equal(t, fmt.Sprint(slices.Sorted(maps.Keys(r.store.records))), "[__ds:indexes a-unindexed a1 b]")
	})
}

func TestErrorsOfWritesReachTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.create("a")
		for cause, want := range map[error]string{
			respcodec.Refusal(fault.MaxMemory):       fault.MaxMemory,
			respcodec.Refusal(fault.ReadOnly.Text()): fault.ReadOnly.Text(),
			io.EOF:                                   "UNKNOWN ",
			errNotSent:                               "LOADING ",
		} {
			r.store.locked(func() { r.store.writeErr = cause })
			r.expectError("ft.create b SCHEMA t TAG", want)
			r.expectError("ft.dropindex a", want)
			r.expectCount("a", 0)
		}
	})
}

func TestRequestsOutlastAHiccupButNotAnOutage(t *testing.T) {
	faults := map[string]func(f *fakeStore, err error){
		"cut": func(f *fakeStore, err error) { f.cutErr = err },
		"listing": func(f *fakeStore, err error) {
			f.listErr = err
			f.breakLogLocked()
		},
		"changed document": func(f *fakeStore, err error) {
			f.readErrs["a0"] = err
			f.setLocked("a0", &record{fields: map[string]string{"t": "x"}, paged: true})
		},
	}
	for name, inject := range faults {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startRig(t, newFakeStore(1))
				r.store.fill("a", 3)
				r.create("a")
				r.expectCount("a", 3)
				r.store.locked(func() { inject(r.store, errNoServer) })
				r.expect("ft.info a", string(errNoServer))
				status, _ := r.collectStatus()
				require.ErrorContains(t, errors.New(status.StoreError), "NOSERVER")
				time.AfterFunc(3*time.Second, func() { r.store.locked(func() { inject(r.store, nil) }) })
				r.expectCount("a", 3)
			})
		})
	}
}

func TestIncompleteIndexNeverAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.latency = 100 * time.Millisecond
		store.pageKeys = 1
		store.fill("a", 200)
		r := startRig(t, store)
		r.create("a")
		r.create("b")
		r.expectCount("b", 0)
		r.expectError("ft.info a", "LOADING")
		r.expectError("ft.search a *", "LOADING")
		require.Equal(t, r.describe("a").State, indexerlink.Building)
		pass(time.Minute)
		r.expectCount("a", 200)
	})
}

func TestBadKeyFailsOnlyTheSearchesThatNeedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		damage := &documentFailure{text: fault.Corrupt.Text(), mayHeal: true}
		r.store.fill("a", 2)
		r.store.set("a-hit", hash("t", "x"))
		r.store.locked(func() { r.store.readErrs["a0"] = damage })
		r.create("a")
		r.create("b")
		r.expectError("ft.search a @t:{x} NOCONTENT", `"a0"`, "ROTTEN") // the document might match
		r.expectCount("b", 0)
		status := r.describe("a")
		require.Equal(t, status.State, indexerlink.Incomplete)
		require.Equal(t, fmt.Sprint(status.Failures, " ", status.LastKey, " ", status.LastCause), "1 a0 "+damage.text)

		r.store.locked(func() { clear(r.store.readErrs) }) // another replica has returned
		pass(rereadInterval + time.Second)
		require.Equal(t, r.describe("a").State, indexerlink.Ready)
		r.expectCount("a", 3)

		r.store.locked(func() { r.store.readErrs = map[string]error{"a-hit": damage, "b0": errNoServer} })
		r.store.set("b0", &record{fields: map[string]string{"t": "x"}, paged: true})
		r.expectError("ft.search a @t:{x}", "ROTTEN", "a-hit")
		r.expect("ft.search a @t:{x} NOCONTENT", "1 a-hit")
		r.expectError("ft.search b *", "NOSERVER")
	})
}

func TestIdleIndexerTakesFewCuts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.set("a", &record{fields: map[string]string{"t": "x"}, expiry: readStoreClock() + 1000})
		r.create("a")
		r.expectCount("a", 1)
		durable := r.store.durable
		pass(time.Minute)
		r.stop()
		require.Equal(t, r.store.cuts < int(time.Minute/idlePause)+20, true)
		require.Equal(t, r.store.durable, durable) // no cut has forced a journal write
		require.Equal(t, r.describe("a").Documents, 0)
	})
}

// replaceSearch makes the queries for a time limit of special milliseconds call a function first.
func replaceSearch(special int64, run func(stop func() error) error) func(*indexer) {
	return func(s *indexer) {
		s.searchRows = func(x *engine.Index, q *engine.Query, now int64, stop func() error, reserve func(int64) error) (*engine.Result, error) {
			if q.TimeoutMillis() == special {
				if err := run(stop); err != nil {
					return nil, err
				}
			}
			return x.Search(q, now, stop, reserve)
		}
	}
}

// TestLongQueryDelaysOnlyItsChangedIndex runs in real time, because synctest can't wait for a mutex.
func TestLongQueryDelaysOnlyItsChangedIndex(t *testing.T) {
	started, release := make(chan struct{}), make(chan struct{})
	r := startRig(t, newFakeStore(1), replaceSearch(29999, func(func() error) error {
		close(started)
		<-release
		return nil
	}))
	finish := sync.OnceFunc(func() { close(release) })
	defer finish()
	r.create("a")
	r.create("b")
	require.Eventually(t, "both indexes are built", func() bool { return !r.ask("ft.info a").IsError() && !r.ask("ft.info b").IsError() })
	long := make(chan string, 1)
	go func() { long <- flatten(r.ask("ft.search a * TIMEOUT 29999")) }()
	<-started
	r.store.set("a-string", &record{})
	r.expectCount("a", 0)
	r.store.fill("a", 2)
	r.store.fill("b", 3)
	r.expectCount("b", 3)
	finish()
	require.Equal(t, <-long, "0")
	r.expectCount("a", 2)
}

func TestQueryEndsAtItsTimeLimitOrWithItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ran := make(chan time.Duration, 1)
		spin := func(stop func() error) error {
			began := time.Now()
			for stop() == nil {
				pass(10 * time.Millisecond)
			}
			ran <- time.Since(began).Round(100 * time.Millisecond)
			return stop()
		}
		for millis, want := range map[int64]time.Duration{0: indexerlink.QueryTimeout, 300: 300 * time.Millisecond, 1 << 30: maxQueryTime} {
			r := startRig(t, newFakeStore(1), replaceSearch(millis, spin))
			r.create("a")
			command := fmt.Sprint("ft.search a * TIMEOUT ", millis)
			r.expect(command, engine.ErrTimeout.Error())
			require.Equal(t, <-ran, want)

			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			r.askAs(ctx, "*", command)
			cancel()
			require.Equal(t, <-ran, 100*time.Millisecond)
		}
	})
}

func TestPanicFailsOneQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1), replaceSearch(7, func(func() error) error { panic("planted") }), func(s *indexer) { s.note = func(string) {} })
		r.create("a")
		for range maxEvaluations + 1 {
			r.expectError("ft.search a * TIMEOUT 7", "internal error", "planted")
		}
		r.store.fill("a", 1)
		r.expectCount("a", 1)
	})
}

func TestLargeRepliesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.latency = time.Millisecond
		for i := range 20 {
			store.set(fmt.Sprint("a", i), hash("t", "x", "u", strings.Repeat("u", 10_000)))
		}
		r := startRig(t, store, func(s *indexer) {
			s.replies.sharedLimit = 30_000
			s.budget.Rows = 400_000
			s.budget.Document = 120_000
		})
		r.create("a")
		var clients sync.WaitGroup
		for range 10 {
			clients.Go(func() {
				if reply := r.ask("ft.search a * LIMIT 0 10"); len(reply.Items) != 21 {
					t.Errorf("%.100s", flatten(reply))
				}
			})
		}
		clients.Wait()
		r.expectError("ft.search a * LIMIT 0 20", "--search-memory", "LIMIT")
		require.Equal(t, len(r.ask("ft.search a * LIMIT 0 20 RETURN 1 t").Items), 41)
		synctest.Wait()
		require.Equal(t, r.replies.shared.Load()+int64(len(r.replies.large)), 0)
	})
}
