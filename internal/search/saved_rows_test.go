package search

import (
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// fakeDisk is a directory for saved rows whose free space is fictitious.
type fakeDisk struct {
	dir  string
	room atomic.Int64
}

func newFakeDisk(t *testing.T) *fakeDisk {
	d := &fakeDisk{dir: t.TempDir()}
	d.room.Store(1 << 30)
	return d
}

func (d *fakeDisk) path() string { return filepath.Join(d.dir, "rows") }

func (d *fakeDisk) attach(s *indexer) {
	s.file = &rowFile{path: d.path(), hasRoom: func(more int) bool { return int64(more) <= d.room.Load() }}
}

func (d *fakeDisk) countFiles(t *testing.T) int {
	files, err := os.ReadDir(d.dir)
	require.NoError(t, err)
	return len(files)
}

// saveTwoIndexes leaves the rows of a, with 100 documents, and of b, with 10.
func saveTwoIndexes(t *testing.T, d *fakeDisk) *fakeStore {
	r := startRig(t, newFakeStore(1), d.attach)
	r.store.fill("a", 100)
	r.store.fill("b", 10)
	r.create("a")
	r.expectCount("a", 100)
	r.create("b")
	r.expectCount("b", 10)
	r.stop()
	r.store.reads = 0
	return r.store
}

func TestRestartReadsOnlyChangedDocuments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		store := saveTwoIndexes(t, disk)
		store.set("a1", nil)
		store.set("a2", hash("t", "x"))
		store.set("b-new", hash("t", "x"))
		r := startRig(t, store, disk.attach)
		r.expectCount("a", 99)
		r.expectCount("b", 11)
		r.expect("ft.search a @t:{x} NOCONTENT", "1 a2")
		require.Equal(t, store.count(&store.reads), 2)
	})
}

// A start during an outage knows no definitions, which is not the same as having none.
func TestRowsOutlastAStartWithoutTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		store := saveTwoIndexes(t, disk)
		store.cutErr = errNoServer
		r := startRig(t, store, disk.attach)
		pass(2 * diskCheckInterval)
		r.stop()
		store.cutErr = nil
		startRig(t, store, disk.attach).expectCount("a", 100)
		require.Equal(t, store.count(&store.reads), 0)
	})
}

func TestRestartReadsAFailedDocumentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, store := newFakeDisk(t), newFakeStore(1)
		store.fill("a", 2)
		store.readErrs["a0"] = &documentFailure{text: "ERR the collection is damaged"}
		r := startRig(t, store, disk.attach)
		r.create("a")
		r.expectError("ft.search a *", `"a0"`, "damaged")
		r.stop()
		clear(store.readErrs)
		startRig(t, store, disk.attach).expectCount("a", 2)
	})
}

// A key that a search has hidden must not return after a crash, also if its row was never read by this process.
func TestSavedRowExpiresOnlyAtADurableCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, store := newFakeDisk(t), newFakeStore(1)
		expiry := readStoreClock() + 5000
		store.set("a", &record{fields: map[string]string{"t": "x"}, expiry: expiry})
		r := startRig(t, store, disk.attach)
		r.create("a")
		r.expectCount("a", 1)
		r.stop()
		r = startRig(t, store, disk.attach)
		r.expectCount("a", 1)
		pass(6 * time.Second)
		r.expectCount("a", 0)
		r.stop()
		require.Equal(t, store.durable >= expiry, true)
	})
}

func TestDamagedFileIsHarmless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		store := saveTwoIndexes(t, disk)
		whole := require.ReadFile(t, disk.path())
		variants := [][]byte{nil, whole[:10], whole[:len(whole)/2], []byte("a file of another program, which is long enough")}
		for _, at := range []int{0, 8, 14, 15, 16, 23, 24, 40, 60, len(whole) / 2, len(whole) - 1} {
			variant := slices.Clone(whole)
			variant[at] ^= 0xc0
			variants = append(variants, variant)
		}
		for _, variant := range variants {
			require.NoError(t, os.WriteFile(disk.path(), variant, 0o600))
			r := startRig(t, store, disk.attach)
			r.expectCount("a", 100)
			r.expectCount("b", 10)
			r.stop()
		}
	})
}

func TestFileFollowsChangesAndGivesWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startRig(t, newFakeStore(1), disk.attach)
		r.store.fill("a", 100)
		r.create("a")
		expectFiles := func(after time.Duration, want int) {
			t.Helper()
			pass(after)
			synctest.Wait()
			require.Equal(t, disk.countFiles(t), want)
		}
		const nextSave = saveInterval + 2*time.Second
		expectFiles(nextSave, 1)
		require.NoError(t, os.Remove(disk.path()))
		expectFiles(nextSave, 0) // nothing has changed
		r.store.fill("a", 1)
		expectFiles(nextSave, 1)

		disk.room.Store(-1)
		expectFiles(2*diskCheckInterval, 0)
		disk.room.Store(100)
		expectFiles(nextSave, 0)
		r.expectCount("a", 100)
		disk.room.Store(1 << 30)
		expectFiles(nextSave, 1)

		r.expect("ft.dropindex a", "OK")
		expectFiles(2*diskCheckInterval, 0)
	})
}
