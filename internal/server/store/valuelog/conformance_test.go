package valuelog_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/storetest"
)

// volume is a directory on an in-memory file system.
type volume struct {
	fs    *vfs.MemFS
	async bool // run maintenance asynchronously
}

func (v *volume) Open(t testing.TB) replica.Store {
	t.Helper()
	o := small
	o.FS, o.Synchronous = v.fs, !v.async
	return openAt(t, "volume", o)
}

// Crash keeps either none or all of the unsynced data. For percentages in between, MemFS draws in map
// order, so a seed would not reproduce the crash.
func (v *volume) Crash(t testing.TB, unsynced bool) storetest.CrashVolume {
	t.Helper()
	cfg := vfs.CrashCloneCfg{}
	if unsynced {
		cfg = vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}
	}
	return &volume{fs: v.fs.CrashClone(cfg)}
}

// small makes even short tests rotate the log, checkpoint and compact.
var small = valuelog.Options{SegmentSize: 16 << 10, Synchronous: true}

func fresh(testing.TB) storetest.Volume { return &volume{fs: vfs.NewCrashableMem()} }

func TestConformance(t *testing.T) { storetest.Run(t, fresh) }

// The store conforms while maintenance and syncs run concurrently.
func TestConcurrentMaintenance(t *testing.T) {
	storetest.Run(t, func(testing.TB) storetest.Volume { return &volume{fs: vfs.NewMem(), async: true} })
	s := (&volume{fs: vfs.NewMem(), async: true}).Open(t)
	var committer sync.WaitGroup
	done := make(chan struct{})
	committer.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
				if _, err := s.Sync(); err != nil {
					t.Error(err)
					return
				}
			}
		}
	})
	for i := range 3000 {
		w := live(fmt.Sprint(i*i%100), noise(i%2000, byte(i)), uint64(i+1))
		apply(t, s, w)
	}
	storetest.Check(t, s)
	close(done)
	committer.Wait()
	require.NoError(t, s.Close())
}

// modelVolume is a volume of the reference model.
type modelVolume struct{ *memstore.Volume }

func (v modelVolume) Open(t testing.TB) replica.Store {
	t.Helper()
	s, err := v.Volume.Open()
	require.NoError(t, err)
	return s
}

func TestAgainstModel(t *testing.T) {
	storetest.RunDifferential(t, fresh, func(testing.TB) storetest.Volume {
		return modelVolume{memstore.NewVolume([16]byte{1})}
	})
}
