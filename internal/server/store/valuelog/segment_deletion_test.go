package valuelog

import (
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/test/require"
)

// The pacer spreads a backlog of any size evenly, and clears it in time.
func TestDeletionPacerSpreadsBacklog(t *testing.T) {
	const poll = 100 * time.Millisecond
	for total, want := range map[int64]time.Duration{40 << 20: 5 * time.Second, 400 << 20: 20 * time.Second, 1 << 40: 20 * time.Second} {
		var p deletionPacer
		began, took := time.Unix(1, 0), time.Duration(0)
		for backlog := total; backlog > 0; took += poll {
			p.addCredit(began.Add(took), backlog)
			if p.credit > total/25 {
				t.Fatalf("%d of %d bytes may be deleted at once", p.credit, total)
			}
			backlog, p.credit = backlog-p.credit, 0
		}
		if took < want || took > want+3*poll {
			t.Errorf("deleting %d bytes takes %v, want %v", total, took, want)
		}
	}
}

// surplusSize is so large that no test runs for long enough to earn the credit for one segment.
const surplusSize = 1 << 30

// newSurplusPool returns a pool with the next segment and ten spare ones.
func newSurplusPool(t *testing.T) *segmentPool {
	pool := &segmentPool{fs: vfs.NewMem(), dir: "/", task: newBackgroundTask(false), deletion: newBackgroundTask(false)}
	for pool.generation < 11 {
		pool.generation++
		s, err := pool.createSegment(pool.generation, 1, nil, false)
		require.NoError(t, err)
		s.size = surplusSize
		pool.spare = append(pool.spare, s)
	}
	pool.next, pool.spare = pool.spare[0], pool.spare[1:]
	t.Cleanup(pool.close)
	return pool
}

func expectFiles(t *testing.T, pool *segmentPool, want int) {
	t.Helper()
	pool.awaitTasks()
	if names, err := pool.fs.List("/"); err != nil || len(names) != want {
		t.Fatalf("the pool has %d files, want %d (error: %v)", len(names), want, err)
	}
}

func TestDeletionIsPacedUnlessSpaceIsLow(t *testing.T) {
	pool := newSurplusPool(t)
	pool.replenish(surplusSize, false)
	expectFiles(t, pool, 11)
	pool.replenish(surplusSize, true)
	expectFiles(t, pool, 1+reservedSegments+1)
}

func TestOnlyTheReserveWaitsForDeletion(t *testing.T) {
	pool, rotated := newSurplusPool(t), make(chan struct{})
	pool.fs = errorfs.Wrap(pool.fs, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpRemove {
			select {
			case <-rotated:
			case <-time.After(10 * time.Second):
				t.Error("the log waits for a deletion")
			}
		}
		return nil
	}))
	pool.spare = pool.spare[:reservedSegments]
	pool.spare[0].size = 1 // unsuitable
	pool.replenish(surplusSize, true)
	if pool.replenish(surplusSize, true); pool.task.busy {
		t.Error("the reserve is refilled before its space is free")
	}
	require.Success(t)(pool.takeNext(surplusSize, 0))
	close(rotated)
	expectFiles(t, pool, 10)
}

// reportedDisk has the free space that a test sets.
type reportedDisk struct {
	vfs.FS
	free uint64
}

func (d *reportedDisk) GetDiskUsage(string) (vfs.DiskUsage, error) {
	return vfs.DiskUsage{AvailBytes: d.free, TotalBytes: 64 << 20}, nil
}

func TestRoomOnlyRisesDuringDeletion(t *testing.T) {
	const change = 1 << 20
	disk := &reportedDisk{FS: vfs.NewMem(), free: 32 << 20}
	s, err := Open("volume", Options{FS: disk, Synchronous: true})
	require.NoError(t, err)
	defer s.Close()
	before := s.measureOccupancy().DiskRoom

	s.log.pool.startDelete(nil)
	disk.free += change
	require.Equal(t, s.measureOccupancy().DiskRoom, before+change)
	disk.free -= change
	require.Equal(t, s.measureOccupancy().DiskRoom, before+change)

	s.log.pool.deletion.finish(true)
	require.Equal(t, s.measureOccupancy().DiskRoom, before)
}

// Segments that await deletion do not accumulate while the log needs new files of another size.
func TestNewSegmentsEarnDeletions(t *testing.T) {
	pool := newSurplusPool(t)
	const size = 1 << 20
	for _, s := range pool.spare {
		s.size = size / 4
	}
	pool.startCreate(size, nil, func(made *segment) { pool.spare = append(pool.spare, made) })
	expectFiles(t, pool, 12)
	pool.replenish(size, false)
	expectFiles(t, pool, 8)
}
