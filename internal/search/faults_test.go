package search

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/transport/indexerlink"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// hookedStore passes the calls of a fakeStore through functions, which may fail them. Each may be nil.
type hookedStore struct {
	*fakeStore
	onCut   func(ctx context.Context)
	onRead  func(key string) error // an error ends the whole call, as a broken connection does
	onList  func(cursor uint64, p page) error
	onWrite func(words []string) error
}

func (h *hookedStore) attach(s *indexer) { s.store = h }

func (h *hookedStore) takeCut(ctx context.Context, r cutRequest) (batch, error) {
	if h.onCut != nil {
		h.onCut(ctx)
	}
	return h.fakeStore.takeCut(ctx, r)
}

func (h *hookedStore) read(ctx context.Context, keys []string, use func(int, reading) error) error {
	return h.fakeStore.read(ctx, keys, func(i int, r reading) error {
		if h.onRead != nil {
			if err := h.onRead(keys[i]); err != nil {
				return err
			}
		}
		return use(i, r)
	})
}

func (h *hookedStore) list(ctx context.Context, prefix string, cursor uint64) (page, error) {
	p, err := h.fakeStore.list(ctx, prefix, cursor)
	if err == nil && h.onList != nil {
		err = h.onList(cursor, p)
	}
	if err != nil {
		return page{}, err
	}
	return p, nil
}

func (h *hookedStore) write(ctx context.Context, words ...string) (int64, error) {
	if h.onWrite != nil {
		if err := h.onWrite(words); err != nil {
			return 0, err
		}
	}
	return h.fakeStore.write(ctx, words...)
}

// failEvery returns a function that fails at each nth call.
func failEvery(n int64) func() error {
	var calls atomic.Int64
	return func() error {
		if calls.Add(1)%n == 0 {
			return io.ErrUnexpectedEOF
		}
		return nil
	}
}

func (f *fakeStore) listKeys() (keys string) {
	f.locked(func() { keys = strings.Join(slices.Sorted(maps.Keys(f.records)), " ") })
	return keys
}

func TestBrokenConnectionsLoseNoDocument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const documents = 20
		failRead, failList := failEvery(8), failEvery(2)
		store := &hookedStore{
			fakeStore: newFakeStore(1),
			onRead:    func(string) error { return failRead() },
			onList:    func(uint64, page) error { return failList() },
		}
		store.pageKeys = documents / 2
		store.fill("a", documents)
		r := startRig(t, store.fakeStore, store.attach)
		r.create("a")
		pass(time.Minute)
		r.expectCount("a", documents)

		store.locked(func() {
			for i := range documents {
				store.setLocked(fmt.Sprint("a", i), &record{fields: map[string]string{"t": "new"}, paged: true})
			}
		})
		r.expect("ft.search a @t:{new} LIMIT 0 0", fmt.Sprint(documents))
		require.Equal(t, strings.Count(flatten(r.ask("ft.search a * LIMIT 0 100")), " t new"), documents)

		// A comparison that is interrupted must keep the rows of the pages that it has not seen.
		store.locked(func() {
			store.setLocked("a0", nil)
			store.breakLogLocked()
		})
		r.expectCount("a", documents-1)
	})
}

func TestUnreachableDocumentIsNeverLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		setErr := func(err error) { r.store.locked(func() { r.store.readErrs["a1"] = err }) }
		for _, key := range []string{"a0", "a1", "a2"} {
			r.store.set(key, hash("t", "x"))
		}
		setErr(errNoServer)
		r.create("a")
		r.expect("ft.search a * LIMIT 0 0", string(errNoServer))
		setErr(nil)
		r.expectCount("a", 3)
		status, _ := r.collectStatus()
		require.Equal(t, status.StoreError, "")

		for _, cause := range []respcodec.Refusal{errNoServer, respcodec.Refusal(fault.Busy.Text())} {
			setErr(cause)
			r.expect("ft.search a *", string(cause))
		}
		time.AfterFunc(3*time.Second, func() { setErr(nil) })
		r.expect("ft.search a *", "3 a0 t x a1 t x a2 t x")
	})
}

// The batch that announces new definitions also has changes of documents, and the store does not send it again.
func TestUnreadableDefinitionsLoseNoIndexAndNoChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t, newFakeStore(1))
		r.create("a")
		r.expectCount("a", 0)
		synctest.Wait()
		r.store.locked(func() { r.store.readErrs[command.IndexesKey] = errNoServer })
		r.store.fill("a", 2)
		definition := encodeDefinition(strings.Fields("SCHEMA t TAG"))
		require.Success(t)(r.store.write(t.Context(), "HSETNX", command.IndexesKey, "b", definition))
		r.expect("ft._list", string(errNoServer))
		r.store.locked(func() { clear(r.store.readErrs) })
		r.expect("ft._list", "a b")
		r.expectCount("a", 2)
	})
}

func TestStaleCutHidesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.latency = time.Millisecond
		r := startRig(t, store)
		r.create("a")
		r.expectCount("a", 0)
		writeAfterSeal := func(key string, value *record) {
			pass(10 * store.latency) // the intake is between two cuts
			store.locked(func() {
				store.sealLocked()
				store.setLocked(key, value)
			})
		}
		writeAfterSeal("a0", hash("t", "x"))
		r.expectCount("a", 1)
		writeAfterSeal(command.IndexesKey, nil)
		r.expect("ft._list", "")
	})
}

// The indexer must not take a read lock for a request that has timed out, because that request would never release it.
func TestAbandonedRequestsLeaveTheRowsUnlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.listErr = errNoServer
		r := startRig(t, store)
		r.create("a")
		r.expect("ft.search a *", string(errNoServer))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		r.askAs(ctx, "*", "ft.info a")
		store.locked(func() { store.listErr = nil })
		r.expectCount("a", 0)
		r.stop()
		require.Equal(t, r.mu.indexes["a"].rowsMu.TryLock(), true)
		require.Equal(t, len(r.mu.demand), 0)
	})
}

func TestWaitingSearchLearnsOfADrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newFakeStore(1)
		store.listErr = errNoServer
		r := startRig(t, store)
		r.create("a")
		time.AfterFunc(time.Second, func() { store.set(command.IndexesKey, nil) })
		r.expect("ft.search a *", "a: no such index")
	})
}

func TestWriteOfUnknownOutcomeIsNotRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outcomes := []error{errNotSent, errNotSent, io.EOF, nil}
		store := &hookedStore{fakeStore: newFakeStore(1), onWrite: func([]string) (err error) {
			err, outcomes = outcomes[0], outcomes[1:]
			return err
		}}
		r := startRig(t, store.fakeStore, store.attach)
		r.expectError("ft.create a SCHEMA t TAG", "UNKNOWN ")
		r.expect("ft._list", "")
	})
}

func TestFailedDeletionKeepsTheIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scripts atomic.Int64
		store := &hookedStore{fakeStore: newFakeStore(1), onWrite: func(words []string) error {
			if words[0] == "EVAL" && scripts.Add(1) == 2 {
				return errNoServer
			}
			return nil
		}}
		store.fill("a", 2*transactionKeys+1)
		r := startRig(t, store.fakeStore, store.attach)
		r.create("a")
		r.expectCount("a", 2*transactionKeys+1)
		for _, options := range []string{"KEEPDOCS", "DD DD"} {
			r.expectError("ft.dropindex a "+options, "only the option DD")
		}
		require.ErrorContains(t, r.askAs(t.Context(), "b*", "ft.dropindex a DD").Err(), "NOPERM")
		store.locked(func() { store.listErr = errNoServer })
		r.expect("ft.dropindex a DD", string(errNoServer))
		store.locked(func() { store.listErr = nil })
		r.expectError("ft.dropindex a DD", "NOSERVER some documents are deleted")
		r.expectCount("a", transactionKeys+1)

		// The rows learn only during the command that this key is no document of the index.
		store.locked(func() {
			store.readErrs["a-unindexed"] = errNoServer
			store.setLocked("a-unindexed", &record{fields: map[string]string{"n": "no number"}, paged: true})
		})
		time.AfterFunc(time.Second, func() { store.locked(func() { clear(store.readErrs) }) })
		r.expect("ft.dropindex a dd", "OK")
		require.Equal(t, store.listKeys(), command.IndexesKey+" a-unindexed")
	})
}

func TestDropOfAJSONIndexDeletesNoHash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deleted := make(chan string, 2)
		store := &hookedStore{fakeStore: newFakeStore(1)}
		store.onList = func(_ uint64, p page) error {
			for i := range p.entries {
				if p.entries[i].key == "a-json" {
					p.entries[i].head.Type = kv.TypeJSON
				}
			}
			return nil
		}
		store.onWrite = func(words []string) error {
			if words[0] == "EVAL" {
				deleted <- strings.Join(words[2:], " ")
			}
			return nil
		}
		store.set("a-json", &record{})
		store.set("a-hash", hash("t", "x"))
		r := startRig(t, store.fakeStore, store.attach)
		r.expect("ft.create a ON JSON PREFIX 1 a SCHEMA $.t AS t TAG", "OK")
		r.expect("ft.dropindex a DD", "OK")
		require.Equal(t, len(deleted), 1)
		require.Equal(t, <-deleted, "1 a-json ReJSON-RL")
	})
}

// The router shows the status, and replaces an indexer whose reports have ended.
func TestStatusShowsAHungStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resume := make(chan struct{})
		store := &hookedStore{fakeStore: newFakeStore(1), onCut: func(ctx context.Context) {
			select {
			case <-resume:
			case <-ctx.Done():
			}
		}}
		r := startRig(t, store.fakeStore, store.attach)
		isReporting := func() bool {
			before := r.reports.Load()
			pass(indexerlink.StatusInterval)
			return r.reports.Load() > before
		}
		r.expect("ft._list", errOverloaded.Error())
		status, _ := r.collectStatus()
		require.Equal(t, fmt.Sprint(status.Known, " ", status.StoreError), "false the store does not respond")
		require.Equal(t, isReporting(), true)
		pass(stuckIntake)
		require.Equal(t, isReporting(), false)

		close(resume)
		require.Equal(t, isReporting(), true)
		status, _ = r.collectStatus()
		require.Equal(t, fmt.Sprint(status.Known, " ", status.StoreError), "true ")
	})
}
