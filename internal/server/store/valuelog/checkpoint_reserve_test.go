//go:build !race

package valuelog_test

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/test/require"
)

// Tests of the disk space that a volume reserves for its next checkpoint.

// noFallocateFS is a file system without fallocate, such as ZFS or NFS before 4.2.
type noFallocateFS struct{ vfs.FS }

type noFallocateFile struct{ vfs.File }

func (noFallocateFile) Preallocate(int64, int64) error { return syscall.EOPNOTSUPP }

func (s noFallocateFS) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := s.FS.OpenReadWrite(name, c, o...)
	if err != nil {
		return nil, err
	}
	return noFallocateFile{f}, nil
}

// Extending the current checkpoint's file preserves its contents.
func TestReserveKeepsCheckpoint(t *testing.T) {
	fs := noFallocateFS{vfs.NewMem()}
	s := open(t, fs)
	for i := range 2000 {
		apply(t, s, live(fmt.Sprint(i), make([]byte, 100), uint64(i+1)))
	}
	for range 5 {
		s.Capacity()
	}
	require.NoError(t, s.Close())
	s = open(t, fs)
	if n, _ := s.Totals(); n != 2000 {
		t.Errorf("%d of 2000 keys are there", n)
	}
	require.NoError(t, s.Close())
}

// The last rename of a checkpoint is not synced, so recovery must find the reserved file under its previous
// name too.
func TestReserveAfterPowerLoss(t *testing.T) {
	t.Parallel()
	d := newFullDisk(t, 2<<20)
	for ; d.disk.free() > d.disk.size/10 && d.set(d.keys, 10) == wire.Applied; d.keys++ {
	}
	require.NoError(t, d.store.Close())
	require.NoError(t, d.disk.Rename("volume/heads.new", "volume/heads.old"))
	d.fillDisk()
	d.open()
	d.fillDisk()
	d.deleteKeys(100)
	d.awaitCapacity()
}

// If other processes fill the disk just before the reservation grows, the existing reservation still
// counts.
func TestFailedReserve(t *testing.T) {
	t.Parallel()
	for _, part := range []int64{10, 13} {
		d := newFullDisk(t, 2<<20)
		for ; d.disk.free() > d.disk.size*part/100 && d.set(d.keys, 10) == wire.Applied; d.keys++ {
		}
		crowded := false
		d.disk.before = func(length int64) {
			if length%(64<<10) != 0 && !crowded { // not a segment
				crowded = true
				d.fillDisk()
			}
		}
		for ; !crowded && d.set(d.keys, 10) == wire.Applied; d.keys++ {
		}
		d.deleteKeys(100)
		d.awaitCapacity()
	}
}

// Every key can be deleted on a full disk that does not report its size.
func TestUnknownDiskSize(t *testing.T) {
	d := (&sharedDisk{MemFS: vfs.NewMem(), size: 20 << 20, unknownSize: true}).store(t, "volume")
	for ; d.set(d.keys, 100) == wire.Applied; d.keys++ {
	}
	d.deleteKeys(100)
	d.awaitCapacity()
}
