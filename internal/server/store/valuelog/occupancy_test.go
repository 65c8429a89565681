//go:build !race

package valuelog_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// diskCache deletes random keys above a fixed size, as the router does for a cache that is at its floor.
type diskCache struct {
	*fullDisk
	random       *rand.Rand
	held         []cachedKey
	size, target int
}

type cachedKey struct{ key, length int }

func newDiskCache(t *testing.T, disk *sharedDisk, random *rand.Rand) *diskCache {
	c := &diskCache{fullDisk: disk.store(t, "volume"), random: random}
	c.target = int(c.store.Capacity().Occupancy.DiskRoom) * 3 / 4
	return c
}

// replaceKeys writes twice the target in values of the given lengths, and reports whether the store has accepted all.
func (c *diskCache) replaceKeys(lengths ...int) bool {
	for written := 0; written < 2*c.target; c.keys++ {
		length := lengths[c.keys%len(lengths)]
		if !c.awaitRoom() || c.set(c.keys, length) != wire.Applied {
			return false
		}
		c.held = append(c.held, cachedKey{c.keys, length})
		c.size, written = c.size+length, written+length
		for c.size > c.target {
			i, last := c.random.IntN(len(c.held)), len(c.held)-1
			require.Equal(c, c.del(c.held[i].key), wire.Applied)
			c.size -= c.held[i].length
			c.held[i], c.held = c.held[last], c.held[:last]
		}
	}
	return true
}

// awaitRoom polls the store until it has the free space for which the router makes writes wait, or gives up.
func (c *diskCache) awaitRoom() bool {
	for range 5000 {
		capacity := c.store.Capacity()
		if capacity.Accepts == wire.CapacityAvailable && capacity.Space.Disk > capacity.Occupancy.DiskReserve/2 {
			return true
		}
	}
	return false
}

// Three quarters of an empty volume's room hold values of any sizes, however often they are replaced.
func TestRoomHoldsValuesOfAnySize(t *testing.T) {
	for seed := range require.Seeds(t, uint64(10)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 4))
			size := 6<<20 + random.Int64N(6<<20)
			c := newDiskCache(t, &sharedDisk{MemFS: vfs.NewMem(), size: size, others: random.Int64N(size / 3)}, random)
			segment := max(64<<10, c.target/128)
			phases := [][]int{
				{segment/(2+random.IntN(4)) + random.IntN(1000)},
				{segment/2 + random.IntN(2*segment), 1 + random.IntN(1000)},
				{c.target / (4 + random.IntN(12)), random.IntN(segment)},
			}
			for _, i := range random.Perm(len(phases)) {
				if !c.replaceKeys(phases[i]...) {
					t.Fatalf("no room for values of %v bytes beside %d: %+v", phases[i], c.size, c.store.Capacity())
				}
				if random.IntN(2) == 0 {
					c.restart()
				}
			}
			for key, record := range storetest.Check(t, c.store).Records {
				if record.Status != wire.StatusOK {
					t.Fatalf("key %s has status %d", key.Key, record.Status)
				}
			}
		})
	}
}

// A volume whose disk is full of untrimmed segments regains its room without any deletion.
func TestUntrimmedVolumeRecovers(t *testing.T) {
	const length = 22 << 10 // a segment holds two
	c := newDiskCache(t, &sharedDisk{MemFS: vfs.NewMem(), size: 4 << 20}, rand.New(rand.NewPCG(1, 2)))
	require.NoError(t, c.store.Close())
	c.store = openAt(t, c.volume, valuelog.Options{FS: struct{ vfs.FS }{c.disk}, Synchronous: true}) // hides Truncate
	require.Equal(t, c.replaceKeys(length), false)
	c.restart()
	require.Equal(t, c.replaceKeys(length), true)
}

// On a disk of its own, little but the reserve separates the room from the size that a store reports.
func TestOwnFilesAreNotReportedAsOthers(t *testing.T) {
	const size = 4 << 20
	for _, length := range []int{20, 22 << 10} {
		d := newFullDisk(t, size)
		for ; d.disk.free() > size/4; d.keys++ {
			require.Equal(t, d.set(d.keys, length), wire.Applied)
		}
		o := d.store.Capacity().Occupancy
		const pool = 4 * 64 << 10 // the active segment, the next one and the reserve
		if others := o.DiskSize - o.DiskReserve - o.DiskRoom; others > pool+size/32 {
			t.Errorf("with values of %d bytes, other files seem to take %d bytes", length, others)
		}
	}
}
