package search

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// openShelf returns a shelf whose free space is that of d.
func (d *fakeDisk) openShelf(t *testing.T) *shelfFile {
	s, err := openShelf(d.path() + ".shelf")
	require.NoError(t, err)
	t.Cleanup(s.close)
	s.hasRoom = func(more int) bool { return int64(more) <= d.room.Load() }
	return s
}

func countUsedSlots(s *shelfFile) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.mu.slots.slabs {
		n += b.slots - len(b.freed)
	}
	return n
}

// churnShelf puts, checks and releases values of all sizes, and leaves none.
func churnShelf(t *testing.T, s *shelfFile, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	var held [32]struct{ got, want []byte }
	release := func(i int) {
		if h := held[i]; h.got != nil && (!bytes.Equal(h.got, h.want) || !s.Release(h.got) || s.Release(h.want)) {
			t.Errorf("seed %d: a value of %d bytes has changed, or is mistaken", seed, len(h.want))
		}
	}
	for step := range 400 {
		i := random.IntN(len(held))
		release(i)
		held[i].want = bytes.Repeat([]byte{byte(random.Uint32())}, 1<<random.IntN(21)+random.IntN(3))
		held[i].got = s.Put(held[i].want)
		if held[i].got == nil {
			t.Errorf("seed %d: %d bytes are refused", seed, len(held[i].want))
		}
		if step%50 == 0 {
			s.trim()
		}
	}
	for i := range held {
		release(i)
	}
}

func TestShelfKeepsValuesApartAndReturnsTheirSpace(t *testing.T) {
	disk := newFakeDisk(t)
	s := disk.openShelf(t)
	require.Equal(t, disk.countFiles(t), 0)
	var users sync.WaitGroup
	for seed := range uint64(4) {
		users.Go(func() { churnShelf(t, s, seed) })
	}
	users.Wait()
	s.assertIntact()
	s.trim()
	require.Equal(t, countUsedSlots(s), 0)
	if runtime.GOOS == "linux" {
		info, err := s.file.Stat()
		require.NoError(t, err)
		require.Equal(t, s.measure(), 0)
		require.Equal(t, info.Sys().(*syscall.Stat_t).Blocks*512 < 64<<10, true)
	}
}

func TestShelfOnlyReusesSlotsOfAFullDisk(t *testing.T) {
	disk := newFakeDisk(t)
	s := disk.openShelf(t)
	first := s.put(make([]byte, 6144))
	disk.room.Store(-1)
	require.Equal(t, s.put(make([]byte, 6144)) == nil, true)
	s.Release(first)
	require.Equal(t, len(s.put(make([]byte, 6000))), 6000)
	require.Equal(t, s.measure(), 6144)
}

func TestShelfRefusesWhatItCannotWrite(t *testing.T) {
	s := newFakeDisk(t).openShelf(t)
	require.Equal(t, len(s.Put(make([]byte, slabBytes))), slabBytes)
	require.Equal(t, s.Put(make([]byte, slabBytes+1)) == nil, true)
	require.NoError(t, s.file.Close())
	require.Equal(t, s.Put([]byte("x")) == nil, true)
	require.Equal(t, countUsedSlots(s), 1)

	absent, _ := newShelf(filepath.Join(t.TempDir(), "absent", "rows")) // a tmpfs yields no error
	require.Equal(t, absent.Put([]byte("x")) == nil, true)
	require.Equal(t, absent.Release([]byte("x")), false)
}

// startShelvedRig returns an indexer with the index a, whose 100 documents have two slots each.
func startShelvedRig(t *testing.T, disk *fakeDisk) *rig {
	shelf := disk.openShelf(t)
	r := startRig(t, newFakeStore(1), disk.attach, func(s *indexer) {
		s.shelf = shelf
		s.budget.Rows = 400_000
	})
	r.store.fillTexts(100)
	r.expect("ft.create a PREFIX 1 a SCHEMA t TEXT", "OK")
	r.expectCount("a", 100)
	require.Equal(t, countUsedSlots(shelf), 200)
	return r
}

func (f *fakeStore) fillTexts(n int) {
	for i := range n {
		f.set(fmt.Sprint("a", i), hash("t", fmt.Sprint(strings.Repeat("some words ", 1000), "w", i)))
	}
}

func TestDroppedIndexReleasesItsSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startShelvedRig(t, newFakeDisk(t))
		status, _ := r.collectStatus()
		require.Equal(t, status.FileBytes > 1_900_000, true)
		r.expect("ft.dropindex a", "OK")
		pass(retiredTime + 2*time.Second)
		require.Equal(t, countUsedSlots(r.shelf), 0)
	})
}

func TestFullDiskLeavesValuesOnTheHeapUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startShelvedRig(t, disk)
		disk.room.Store(-1)
		r.store.fillTexts(105)
		r.expect("ft.search a w104 NOCONTENT", "1 a104")
		require.Equal(t, countUsedSlots(r.shelf), 200)
		r.store.fillTexts(200)
		r.expectOverLimit("a")
		synctest.Wait()
		require.Equal(t, countUsedSlots(r.shelf), 0)
	})
}

func TestShelvedRowsAreSavedAtAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startShelvedRig(t, disk)
		r.stop()
		r.store.reads = 0
		r = startRig(t, r.store, disk.attach)
		r.expect("ft.search a w7 NOCONTENT", "1 a7")
		require.Equal(t, r.store.count(&r.store.reads), 0)
	})
}

func TestLostWriteStopsASave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startShelvedRig(t, disk)
		r.stop()
		r.removeRowFile()
		r.shelf.lost.err = syscall.EIO
		defer func() {
			require.Equal(t, strings.Contains(fmt.Sprint(recover()), "has lost a write"), true)
			_, err := os.Stat(disk.path())
			require.Equal(t, os.IsNotExist(err), true)
		}()
		r.saveRows(t.Context(), 0)
	})
}

// The router kills an indexer whose last save takes too long.
func TestPeriodicSaveCoversAKilledLastSave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := newFakeDisk(t)
		r := startShelvedRig(t, disk)
		pass(saveInterval + 2*time.Second)
		periodic := require.ReadFile(t, disk.path())
		r.store.fillTexts(1)
		r.expectCount("a", 100)
		r.stop()
		require.NoError(t, os.Rename(disk.path(), r.file.draftPath()))
		require.NoError(t, os.WriteFile(disk.path(), periodic, 0o600))

		r.store.reads = 0
		shelf := disk.openShelf(t)
		r = startRig(t, r.store, disk.attach, func(s *indexer) { s.shelf = shelf })
		r.expectCount("a", 100)
		require.Equal(t, r.store.count(&r.store.reads), 1)
		require.Equal(t, countUsedSlots(shelf), 200)
	})
}
