package search

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

func listTags(count int) string {
	var tags strings.Builder
	for i := range count {
		fmt.Fprint(&tags, i, ",")
	}
	return tags.String()
}

func TestLargeRowFailsSearchesUntilTheMemoryIsRaised(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startRig(t, newFakeStore(1), disk.attach, func(s *indexer) { s.budget = control.NewBudget(16 << 20) })
		r.store.fill("a", 1)
		r.store.set("a-large", hash("t", listTags(70_000)))
		r.create("a")
		r.expectError("ft.search a *", `"a-large"`, "--search-memory")
		require.Equal(t, strings.Contains(r.describe("a").LastCause, "--search-memory"), true)
		r.stop()
		r = startRig(t, r.store, disk.attach, func(s *indexer) { s.budget = control.NewBudget(16 << 20) })
		r.expectError("ft.search a *", `"a-large"`, "--search-memory")
		r.stop()
		startRig(t, r.store, disk.attach).expectCount("a", 2)
	})
}

// Redis would find the document, so a result without it is wrong. That does not hold for a value of the wrong kind.
func TestLargeDocumentFailsSearchesUntilItIsGone(t *testing.T) {
	const life = 10 * time.Second
	waitForExpiry := func(*rig) { pass(life + rereadInterval) }
	for name, c := range map[string]struct {
		prepare func(*fakeStore, *record)
		remove  func(*rig)
	}{
		"deleted": {func(*fakeStore, *record) {}, func(r *rig) { r.store.set("a-large", nil) }},
		"expired": {func(_ *fakeStore, large *record) { large.expiry = readStoreClock() + life.Milliseconds() }, waitForExpiry},
		"without its field": {func(_ *fakeStore, large *record) {
			large.fieldExpires = map[string]int64{"blob": readStoreClock() + life.Milliseconds()}
			large.fields["n"] = "word"
		}, waitForExpiry},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := startRig(t, newFakeStore(1))
				r.store.fill("a", 1)
				r.store.fill("b", 1)
				r.store.set("a-word", hash("n", "word"))
				r.create("a")
				r.create("b")
				r.expectCount("a", 1)
				r.store.locked(func() {
					r.store.readErrs["a-large"] = refuseDocument(t)
					large := &record{fields: map[string]string{"t": "x", "blob": "…"}, paged: true}
					c.prepare(r.store, large)
					r.store.setLocked("a-large", large)
				})
				r.store.set("a-word2", hash("n", "word"))
				r.expectError("ft.search a @t:{x} NOCONTENT", `"a-large"`, "64 MiB")
				r.expectError("ft.aggregate ann a * GROUPBY 0 REDUCE COUNT 0", `"a-large"`)
				require.Equal(t, strings.Contains(flatten(r.ask("ft.info a")), "a-large"), true)
				require.Equal(t, r.describe("a").State, indexerlink.Incomplete)
				r.expectCount("b", 1)

				r.store.locked(func() { clear(r.store.readErrs) })
				c.remove(r)
				pass(time.Second)
				require.Equal(t, r.describe("a").State, indexerlink.Ready)
				r.expectCount("a", 1)
			})
		})
	}
}

// refuseDocument returns the error of a read to which the store replies that the document is too large.
func refuseDocument(t *testing.T) error {
	in := bufio.NewReader(strings.NewReader("-" + command.ErrDocumentTooLarge + "\r\n"))
	r, err := readDocument(&respcodec.Reader{Reader: in}, 0)
	require.NoError(t, err)
	return r.err
}

func TestDropDeletesALargeDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.set("a-large", hash("t", "x"))
		store.readErrs["a-large"] = refuseDocument(t)
		r := startRig(t, store)
		r.create("a")
		r.expect("ft.dropindex a DD", "OK")
		store.locked(func() { require.Equal(t, store.records["a-large"] == nil, true) })
	})
}

func TestLargeDocumentsAreIndexedOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.largePut <- struct{}{}
		r.store.set("a", hash("t", strings.Repeat("x", accountBytes)))
		r.store.fill("b", 1)
		r.create("a")
		r.create("b")
		r.expectCount("b", 1)
		pass(time.Second)
		documents := r.describe("a").Documents
		<-r.largePut
		require.Equal(t, documents, 0)
		r.expectCount("a", 1)
	})
}

func TestSmallDocumentsWithLargeRowsAreAccountedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newIndexer(newFakeStore(1), control.NewBudget(1<<30), &rowFile{}, nil)
		definition, err := engine.ParseDefinition([]string{"SCHEMA", "t", "TAG"})
		require.NoError(t, err)
		w := &worker{indexer: s, x: &index{rows: engine.New(definition, s.budget.Row, nil)}}
		tags := listTags(3000)
		content := append(binary.AppendUvarint([]byte("\x01t"), uint64(len(tags))), tags...)
		require.NoError(t, w.put("k", &command.Document{Head: kv.Head{Kind: kv.Live, Type: kv.TypeHash}, Content: content}))
		require.Equal(t, w.x.stats.Memory, w.x.rows.Memory())
	})
}

func TestLongPageFitsIntoAFullIndexer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.fill("a", 10_000)
		r := startRig(t, store, func(s *indexer) {
			s.budget = control.NewBudget(64 << 20)
			s.budget.Rows = s.budget.Document // so there is nothing to borrow
			s.replies.sharedLimit = s.budget.Replies
		})
		r.create("a")
		require.Equal(t, len(r.ask("ft.search a * LIMIT 0 10000").Items), 20_001)
	})
}

func TestLargeEvaluationsAreLimitedAndTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		for i := range 3000 {
			store.set(fmt.Sprint("a", i), hash("n", fmt.Sprint(i)))
		}
		r := startRig(t, store, func(s *indexer) {
			s.replies.sharedLimit = 30_000
			s.budget.Rows = 400_000
			s.budget.Document = 100_000
		})
		r.create("a")
		r.expectError("ft.search a * LIMIT 2999 1 NOCONTENT", "--search-memory", "LIMIT or K")

		synctest.Wait()
		r.replies.large <- struct{}{}
		reply := make(chan string, 1)
		go func() { reply <- flatten(r.ask("ft.search a * SORTBY n LIMIT 1000 1 NOCONTENT")) }()
		pass(time.Second)
		r.store.set("a0", nil) // the waiting request must not hold the rows
		r.expect("ft.search a @n:[0,1] LIMIT 0 1000000 NOCONTENT", "1 a1")
		require.Equal(t, len(reply), 0)
		<-r.replies.large
		require.Equal(t, <-reply, "2999 a1001")
		synctest.Wait()
		require.Equal(t, r.replies.shared.Load()+int64(len(r.replies.large)), 0)
	})
}

func TestTimeoutCoversRenderingButNotTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.set("a", hash("t", "x", "u", strings.Repeat("u", 200_000)))
		store.latency = 50 * time.Millisecond
		r := startRig(t, store, replaceSearch(7, func(func() error) error {
			pass(8 * time.Millisecond)
			return nil
		}))
		r.create("a")
		r.expect("ft.search a * RETURN 1 t TIMEOUT 6", "1 a t x")
		r.expect("ft.search a * NOCONTENT TIMEOUT 7", "1 a")
		r.expect("ft.search a * RETURN 1 t TIMEOUT 7", engine.ErrTimeout.Error())
	})
}

func TestFreedIndexReturnsWhenAnotherHasShrunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startCrowdedRig(t)
		for i := range 3000 {
			r.store.set(fmt.Sprint("b", i), hash("t", fmt.Sprint(i)))
		}
		r.create("b")
		r.expectCount("b", 3000)
		r.expectOverLimit("a")
		for i := range 3000 {
			if i%30 != 0 {
				r.store.set(fmt.Sprint("b", i), nil)
			}
		}
		pass(5 * time.Second)
		r.expectCount("a", 3000)
		r.expectCount("b", 100)
		r.expect("ft.search b @t:{30} NOCONTENT", "1 b30")
	})
}

func TestOverflowingBacklogLosesNoChange(t *testing.T) {
	// The first limit holds the keys of the changes without their documents, and the second holds neither.
	for _, c := range []struct{ limit, listings int }{{5000, 0}, {1000, 1}} {
		synctest.Test(t, func(t *testing.T) {
			r := startRig(t, newFakeStore(1), func(s *indexer) { s.budget.Backlogs = int64(c.limit) })
			r.store.set("a-old", hash("t", "x"))
			r.create("b")
			r.create("a")
			r.expectCount("a", 1)
			r.expectCount("b", 0)
			synctest.Wait()
			listings := r.store.count(&r.store.listings)
			r.store.set("a-old", nil)
			r.store.fill("a", 20)
			r.store.fill("b", 1)
			r.expectCount("a", 20)
			r.expectCount("b", 1)
			require.Equal(t, r.store.count(&r.store.listings)-listings, c.listings)
			require.Equal(t, r.store.count(&r.store.reads), 1+20) // b has kept its document
		})
	}
}

func TestPageWaitsForMemoryInTheMiddleOfItsReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, want := newFakeStore(1), "3"
		for _, letter := range []string{"x", "y", "z"} {
			value := strings.Repeat(letter, 20_000)
			store.set("a"+letter, hash("u", value))
			want += " a" + letter + " u " + value
		}
		r := startRig(t, store, func(s *indexer) { s.replies.sharedLimit = 30_000 })
		r.create("a")
		r.expectCount("a", 3)
		r.replies.large <- struct{}{}
		reply := make(chan string, 1)
		go func() { reply <- flatten(r.ask("ft.search a *")) }()
		pass(2 * obstacleTimeout)
		require.Equal(t, len(reply), 0)
		<-r.replies.large
		require.Equal(t, <-reply == want, true)
		synctest.Wait()
		require.Equal(t, r.replies.shared.Load()+int64(len(r.replies.large)), 0)
	})
}

func TestRepliesHaveTheProtocolOfTheirClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.store.fill("a", 3)
		r.create("a")
		askInResp3 := func(name, args string) string {
			request := indexerlink.AppendRequest(nil, true, []string{"*"}, name, bytes.Fields([]byte(args)))
			reply, err := r.parent.Ask(t.Context(), request, nil)
			require.NoError(t, err)
			return string(reply)
		}
		require.Equal(t, askInResp3("ft._list", ""), "~1\r\n$1\r\na\r\n")
		require.Equal(t, askInResp3("ft.info", "a")[0], '%')
		reply := askInResp3("ft.search", "a *")
		require.Equal(t, strings.Count(reply, "+extra_attributes\r\n%1\r\n"), 3)
	})
}
