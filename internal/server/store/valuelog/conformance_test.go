package valuelog_test

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/server/store/storetest"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// volume is a folder on a file system in memory.
type volume struct {
	fs     *vfs.MemFS
	beside bool // upkeep is done beside the store
}

func (v *volume) Open(t testing.TB) replica.Store {
	t.Helper()
	o := small
	o.FS, o.Manual = v.fs, !v.beside
	s, err := valuelog.Open("volume", o)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// Crash: with anything between 0 and 100 % MemFS draws in the order of a map, and a seed would not
// give the same crash twice.
func (v *volume) Crash(t testing.TB, unsynced bool) storetest.CrashVolume {
	t.Helper()
	cfg := vfs.CrashCloneCfg{}
	if unsynced {
		cfg = vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))}
	}
	return &volume{fs: v.fs.CrashClone(cfg)}
}

// small are options that turn, list and empty segments in a test of any size.
var small = valuelog.Options{Segment: 16 << 10, Manual: true}

func fresh(testing.TB) storetest.Volume { return &volume{fs: vfs.NewCrashableMem()} }

func TestConformance(t *testing.T) { storetest.Run(t, fresh) }

// TestUpkeepBeside: what is done beside the store disturbs nobody.
func TestUpkeepBeside(t *testing.T) {
	storetest.Run(t, func(testing.TB) storetest.Volume { return &volume{fs: vfs.NewMem(), beside: true} })
	s := (&volume{fs: vfs.NewMem(), beside: true}).Open(t)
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
		if _, err := s.Apply([]replica.Write{w}, make([]replica.Outcome, 1)); err != nil {
			t.Fatal(err)
		}
	}
	storetest.Check(t, s)
	close(done)
	committer.Wait()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// twin is a volume of the model.
type twin struct{ *memstore.Volume }

func (v twin) Open(t testing.TB) replica.Store {
	t.Helper()
	s, err := v.Volume.Open()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestTwins(t *testing.T) {
	storetest.RunTwins(t, fresh, func(testing.TB) storetest.Volume {
		return twin{memstore.NewVolume([16]byte{1})}
	})
}
