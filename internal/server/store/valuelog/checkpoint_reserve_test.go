//go:build !race

package valuelog_test

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
)

// These are about the room that a volume keeps for the next listing of its heads.

// unallocated is a file system that can't allocate, such as ZFS or NFS before 4.2.
type unallocated struct{ vfs.FS }

type unallocatedFile struct{ vfs.File }

func (unallocatedFile) Preallocate(int64, int64) error { return syscall.EOPNOTSUPP }

func (s unallocated) OpenReadWrite(name string, c vfs.DiskWriteCategory, o ...vfs.OpenOption) (vfs.File, error) {
	f, err := s.FS.OpenReadWrite(name, c, o...)
	if err != nil {
		return nil, err
	}
	return unallocatedFile{f}, nil
}

// TestReserveKeepsTheListing: the file of the latest listing is made longer, and stays what it is.
func TestReserveKeepsTheListing(t *testing.T) {
	fs := unallocated{vfs.NewMem()}
	s := open(t, fs)
	for i := range 2000 {
		apply(t, s, live(fmt.Sprint(i), make([]byte, 100), uint64(i+1)))
	}
	for range 5 {
		s.Room()
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, fs)
	if n, _ := s.Totals(); n != 2000 {
		t.Errorf("%d of 2000 keys are there", n)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestReserveAfterPowerLoss: the last rename of a listing is not synced. What its file was called before is
// found too.
func TestReserveAfterPowerLoss(t *testing.T) {
	d := newFullDisk(t, 2<<20)
	for ; d.disk.free() > d.disk.size/10 && d.set(d.keys, 10) == wire.Applied; d.keys++ {
	}
	if err := d.store.Close(); err != nil {
		t.Fatal(err)
	}
	if err := d.disk.Rename("volume/heads.new", "volume/heads.old"); err != nil {
		t.Fatal(err)
	}
	d.crowd()
	d.open()
	d.crowd()
	d.deleteAll(100)
	d.roomy()
}

// TestFailedReserve: others fill the disk just before the room would have grown. What there was still
// counts.
func TestFailedReserve(t *testing.T) {
	for _, part := range []int64{10, 13} {
		d := newFullDisk(t, 2<<20)
		for ; d.disk.free() > d.disk.size*part/100 && d.set(d.keys, 10) == wire.Applied; d.keys++ {
		}
		crowded := false
		d.disk.before = func(length int64) {
			if length%(64<<10) != 0 && !crowded { // it is no segment
				crowded = true
				d.crowd()
			}
		}
		for ; !crowded && d.set(d.keys, 10) == wire.Applied; d.keys++ {
		}
		d.deleteAll(100)
		d.roomy()
	}
}

// TestUntoldSize: every key can be deleted on a full disk whose size nobody can tell.
func TestUntoldSize(t *testing.T) {
	d := (&shared{MemFS: vfs.NewMem(), size: 20 << 20, untold: true}).store(t, "volume")
	for ; d.set(d.keys, 100) == wire.Applied; d.keys++ {
	}
	d.deleteAll(100)
	d.roomy()
}
