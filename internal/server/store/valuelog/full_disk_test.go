//go:build !race

package valuelog_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// fullDisk is a test fixture: a store on a disk of limited size.
type fullDisk struct {
	*testing.T
	disk    *sharedDisk
	volume  string
	store   *valuelog.Store
	version uint64
	keys    int
}

func newFullDisk(t *testing.T, size int64) *fullDisk {
	return (&sharedDisk{MemFS: vfs.NewMem(), size: size}).store(t, "volume")
}

// store creates a volume on the disk.
func (d *sharedDisk) store(t *testing.T, volume string) *fullDisk {
	s := &fullDisk{T: t, disk: d, volume: volume}
	s.open()
	t.Cleanup(func() {
		if err := s.store.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

func (d *fullDisk) open() {
	d.Helper()
	d.store = openAt(d, d.volume, valuelog.Options{FS: d.disk, Synchronous: true})
}

func (d *fullDisk) restart() {
	d.Helper()
	require.NoError(d, d.store.Close())
	d.open()
}

// set writes a value of the given length.
func (d *fullDisk) set(key, length int) wire.Outcome {
	return d.write(live(fmt.Sprint(key), noise(length, byte(key)), 0))
}

func (d *fullDisk) del(key int) wire.Outcome {
	return d.write(replica.Write{Key: fmt.Append(nil, key), Head: kv.Head{Kind: kv.Tombstone, Checksum: kv.Checksum(kv.Tombstone, 0, nil)}})
}

func (d *fullDisk) write(w replica.Write) wire.Outcome {
	d.version++
	w.Head.Version.Seq = d.version
	out := make([]replica.Outcome, 1)
	require.Success(d)(d.store.Apply([]replica.Write{w}, out))
	return out[0].Code
}

// fillDisk simulates other processes using all free space.
func (d *fullDisk) fillDisk() { d.disk.others += d.disk.free() }

// awaitCapacity waits until background maintenance alone has freed enough space for new records.
func (d *fullDisk) awaitCapacity() {
	d.Helper()
	require.Eventually(d.T, "freed space", func() bool {
		for d.store.Maintain() != replica.NoMaintenance {
		}
		return d.store.Capacity().Accepts == wire.CapacityAvailable
	})
	storetest.Check(d, d.store)
	if code := d.set(-1, 1000); code != wire.Applied {
		d.Errorf("outcome %d after space was freed", code)
	}
}

// deleteKeys deletes the given percentage of the keys, in an order unrelated to their age.
func (d *fullDisk) deleteKeys(part int) {
	d.Helper()
	for i := range d.keys * part / 100 {
		if code := d.del(i * 7919 % d.keys); code != wire.Applied {
			d.Fatalf("delete %d of %d: outcome %d, %+v", i, d.keys, code, d.store.Capacity())
		}
	}
}

// A store that filled its disk accepts new records after a few deletes, without further writes, although it
// would tolerate that much garbage on a larger disk.
func TestDeletesFreeSpace(t *testing.T) {
	t.Parallel()
	for _, length := range []int{100, 1000, 10_000} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			d := newFullDisk(t, 4<<20)
			for ; d.set(d.keys, length) == wire.Applied; d.keys++ {
			}
			d.deleteKeys(20)
			d.awaitCapacity()
		})
	}
}

// A server that has given up a third of its partitions is no longer nearly full.
func TestDroppedPartitionsEndTheWarning(t *testing.T) {
	t.Parallel()
	d := newFullDisk(t, 32<<20)
	for ; d.store.Capacity().Disk < 905; d.keys++ {
		d.set(d.keys, 4000)
	}
	for p := range kv.Partition(kv.Partitions / 3) {
		require.Success(t)(d.store.Forget(p, kv.Everything))
	}
	require.Eventually(t, "a disk below 90 %", func() bool {
		for d.store.Maintain() != replica.NoMaintenance {
		}
		return d.store.Capacity().Disk < 900
	})
}

// Stores that filled a disk together accept new records after a few of their keys are deleted.
func TestDeletesOnASharedDisk(t *testing.T) {
	t.Parallel()
	disk := &sharedDisk{MemFS: vfs.NewMem(), size: 64 << 20}
	stores := []*fullDisk{disk.store(t, "a"), disk.store(t, "b"), disk.store(t, "c")}
	for accepted := true; accepted; {
		accepted = false
		for _, d := range stores {
			if d.set(d.keys, 2000) == wire.Applied {
				d.keys++
				accepted = true
			}
		}
	}
	for _, d := range stores {
		d.deleteKeys(5)
	}
	require.Eventually(t, "capacity on all stores", func() bool {
		for _, d := range stores {
			for d.store.Maintain() != replica.NoMaintenance {
			}
		}
		return !slices.ContainsFunc(stores, func(d *fullDisk) bool { return d.store.Capacity().Accepts != wire.CapacityAvailable })
	})
}

// Every key can be deleted after other processes have filled the disk, and the values' space becomes
// available.
func TestDeletesOnDiskFilledByOthers(t *testing.T) {
	t.Parallel()
	for _, length := range []int{0, 10, 100, 1000, 10_000} {
		size := int64(4 << 20)
		if length < 100 { // keeps the number of keys down
			size = 2 << 20
		}
		for _, part := range []int64{30, 90} { // percentage of the disk used by the store
			t.Run(fmt.Sprint(length, "B/", part), func(t *testing.T) {
				d := newFullDisk(t, size)
				for ; d.disk.free() > size*(100-part)/100 && d.set(d.keys, length) == wire.Applied; d.keys++ {
				}
				d.fillDisk()
				d.deleteKeys(100)
				if length > 0 {
					d.awaitCapacity()
				}
			})
		}
	}
}

// On a disk that other processes have filled, a store can overwrite records, restart repeatedly and flush.
// It accepts all writes once space is freed.
func TestDiskFilledByOthers(t *testing.T) {
	t.Parallel()
	d := newFullDisk(t, 4<<20)
	for ; d.keys < 100; d.keys++ {
		d.set(d.keys, 1000)
	}
	d.fillDisk()
	require.Eventually(t, "low capacity", func() bool { return d.store.Capacity().Accepts == wire.CapacityLow })
	for i := range 10 {
		if code := d.set(i, 1000); code != wire.Applied {
			t.Errorf("outcome %d of a record in the place of another", code)
		}
		if code := d.set(d.keys+i, 1000); code != wire.NoSpace {
			t.Errorf("outcome %d of a new record", code)
		}
		d.restart()
		d.fillDisk()
	}
	d.version++
	require.Success(t)(d.store.Flush(0, kv.Version{Seq: d.version}))
	d.restart()
	if n, _ := d.store.Totals(); n != 0 {
		t.Errorf("%d keys after a flush", n)
	}
	d.disk.others = 0
	d.awaitCapacity()
}

// Trimmed segments are recycled for overwrites and deletes, while other processes take every byte that is freed.
func TestTrimmedSegmentsServeAFullDisk(t *testing.T) {
	t.Parallel()
	const size = 4 << 20
	for _, length := range []int{6000, 17_000, 30_000, 40_000} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			d := newFullDisk(t, size)
			for ; d.disk.free() > size/10 && d.set(d.keys, length) == wire.Applied; d.keys++ {
			}
			d.disk.before = func(int64) { d.fillDisk() }
			for i := range 100 {
				d.fillDisk()
				d.store.Capacity()
				require.Equal(t, d.set(i*7919%d.keys, length), wire.Applied)
			}
			d.deleteKeys(100)
		})
	}
}

// lowSpaceFS reports a nearly full disk, on which recovery continues in the last segment.
type lowSpaceFS struct{ *vfs.MemFS }

func (lowSpaceFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: 20 << 20, TotalBytes: 256 << 20}, nil
}

// lowSpaceVolume is a volume on a lowSpaceFS.
type lowSpaceVolume struct{ volume }

func (v *lowSpaceVolume) Open(t testing.TB) replica.Store {
	t.Helper()
	o := small
	o.FS = lowSpaceFS{v.fs}
	return openAt(t, "volume", o)
}

func (v *lowSpaceVolume) Crash(t testing.TB, unsynced bool) storetest.CrashVolume {
	return &lowSpaceVolume{*v.volume.Crash(t, unsynced).(*volume)}
}

func TestConformanceOnLowSpace(t *testing.T) {
	fresh := func(testing.TB) storetest.Volume { return &lowSpaceVolume{volume{fs: vfs.NewCrashableMem()}} }
	storetest.Run(t, fresh)
	storetest.RunCrashes(t, func(t testing.TB) storetest.CrashVolume { return fresh(t).(storetest.CrashVolume) })
}
