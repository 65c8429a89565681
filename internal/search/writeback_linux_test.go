package search

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// requireLittleUnwritten fails if more than 16 MiB of a file wait for the kernel to begin their writeback.
func requireLittleUnwritten(t *testing.T, disk *fakeDisk, f *os.File) {
	t.Helper()
	if hostfs.IsTmpfs(disk.dir) {
		t.Skip("a tmpfs has no writeback")
	}
	var pages unix.Cachestat_t
	if err := unix.Cachestat(uint(f.Fd()), &unix.CachestatRange{}, &pages, 0); err != nil {
		t.Skipf("cachestat needs Linux 6.5: %v", err)
	}
	if mebibytes := int(pages.Dirty) * os.Getpagesize() >> 20; mebibytes > 16 {
		t.Fatalf("%d MiB are unwritten, and the store's syncs may wait for all of them", mebibytes)
	}
}

//test:syncs
func TestShelfLeavesLittleUnwritten(t *testing.T) {
	disk := newFakeDisk(t)
	s := disk.openShelf(t)
	value := make([]byte, 6144)
	for range 48 << 20 / len(value) {
		require.Equal(t, len(s.put(value)), len(value))
	}
	requireLittleUnwritten(t, disk, s.file)
}

//test:syncs
func TestSaveLeavesLittleUnwritten(t *testing.T) {
	disk := newFakeDisk(t)
	f := rowFile{path: disk.path(), hasRoom: func(int) bool { return true }}
	require.NoError(t, f.replace(func(w *rowWriter) error {
		piece := make([]byte, 1<<20)
		left := 48
		require.NoError(t, w.writeSection("index", 0, func() ([]byte, bool, error) {
			left--
			return piece, left > 0, nil
		}))
		requireLittleUnwritten(t, disk, w.file)
		return nil
	}))
}
