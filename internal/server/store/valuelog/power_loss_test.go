//go:build !race

package valuelog_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/storetest"
	"github.com/distributedstorage/ds/internal/test/sim/crashfs"
)

// cutter is a file system that keeps what a power cut would leave before each operation that
// changes it: what was synced, or that and any sectors of the rest.
type cutter struct {
	mem *vfs.MemFS
	rng *rand.Rand
	mu  sync.Mutex
	// armed is off while nothing is to be cut; synced is what the store had promised.
	armed  bool
	synced replica.LSN
	cuts   []cut
}

type cut struct {
	what   string
	fs     *vfs.MemFS
	synced replica.LSN
}

func (c *cutter) MaybeError(op errorfs.Op) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.armed || op.Kind.ReadOrWrite() != errorfs.OpIsWrite || op.Kind == errorfs.OpFileClose {
		return nil
	}
	what := fmt.Sprintf("cut %d, before operation %d on %s", len(c.cuts), op.Kind, op.Path)
	left := crashfs.Synced(c.mem)
	if len(c.cuts)%3 > 0 {
		left = crashfs.Scatter(c.mem, "volume", 1+c.rng.IntN(3), c.rng)
	}
	c.cuts = append(c.cuts, cut{what: what, fs: left, synced: c.synced})
	return nil
}

func (c *cutter) String() string { return "cutter" }

func (c *cutter) arm(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.armed = on
}

func (c *cutter) promised(lsn replica.LSN) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.synced = lsn
}

func newCutter(seed uint64) (*cutter, vfs.FS) {
	c := &cutter{mem: vfs.NewCrashableMem(), armed: true, rng: rand.New(rand.NewPCG(seed, 9))}
	return c, errorfs.Wrap(c.mem, c)
}

func TestCrashes(t *testing.T) {
	storetest.RunCrashes(t, func(t testing.TB) storetest.CrashVolume { return fresh(t).(storetest.CrashVolume) })
}

// TestPowerCutInside cuts the power inside of operations, before every change of a file or a
// folder: also while the heads are listed, and segments are emptied, made and used again.
func TestPowerCutInside(t *testing.T) {
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { powerCutInside(t, seed) })
	}
}

func powerCutInside(t *testing.T, seed uint64) {
	c, fs := newCutter(seed)
	s := open(t, fs)
	opened, id := len(c.cuts), s.Identity().Store
	history := map[replica.LSN]storetest.State{}
	keep := func() {
		state := storetest.Check(t, s)
		history[state.LSN] = state
	}
	keep()
	rng := rand.New(rand.NewPCG(seed, 3))
	for i := range uint64(250) {
		value := noise(rng.IntN(3000), byte(i))
		key := fmt.Sprint("key ", rng.IntN(20+int(seed)*10))
		apply(t, s, live(key, value, i+1), live(fmt.Sprint("small ", i%10), value[:len(value)/20], i+1))
		keep()
		switch {
		case i%50 == 49:
			if _, err := s.Flush(0, kv.Version{Seq: i - 20}); err != nil {
				t.Fatal(err)
			}
			keep()
		case i%7 == 6:
			if _, err := s.Remove(0, []byte(key)); err != nil {
				t.Fatal(err)
			}
			keep()
		}
		if rng.IntN(5) == 0 {
			lsn, err := s.Sync()
			if err != nil {
				t.Fatal(err)
			}
			c.promised(lsn)
		}
	}
	c.arm(false)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for _, of := range []string{"volume/heads.new", "volume/0000000001.log", "volume/0000000020.log"} {
		if !slices.ContainsFunc(c.cuts, func(c cut) bool { return strings.HasSuffix(c.what, of) }) {
			t.Errorf("%d cuts, and none before a change of %s: too few to prove anything", len(c.cuts), of)
		}
	}
	for i, cut := range c.cuts {
		for range 2 { // the second opening finds what the first made of it
			s := open(t, cut.fs)
			state := storetest.Check(t, s)
			if err := s.Close(); err != nil {
				t.Fatalf("%s: %v", cut.what, err)
			}
			if i < opened {
				continue // it can be opened, as an empty volume or as this one
			}
			if state.Identity.Store != id || state.LSN < cut.synced {
				t.Fatalf("%s: store %v, LSN %d; want %v, at least %d", cut.what, state.Identity.Store, state.LSN, id, cut.synced)
			}
			if want, ok := history[state.LSN]; !ok || !reflect.DeepEqual(state, want) {
				t.Fatalf("%s: %d records at LSN %d are not what that batch left (%d)", cut.what, len(state.Records), state.LSN, len(want.Records))
			}
		}
	}
}

// TestShownIsWrittenAgain: what no sync is known to have saved may be in the system's memory alone,
// which does not try again once a sync has failed. So an opening writes it again before it counts
// as saved.
func TestShownIsWrittenAgain(t *testing.T) {
	mem := vfs.NewCrashableMem()
	s := open(t, mem)
	apply(t, s, live("a", []byte("never synced"), 1))
	file, offset := s.Where(0, []byte("a"))
	if err := s.Close(); err != nil { // which does not sync
		t.Fatal(err)
	}
	var again, saved bool
	s = open(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Path == file {
			again = again || op.Kind == errorfs.OpFileWriteAt && op.Offset <= offset
			saved = saved || op.Kind == errorfs.OpFileSyncData && again
		}
		return nil
	})))
	if !saved {
		t.Errorf("%s was written again: %v, and synced: %v", file, again, saved)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}
