package journal

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// crashRun drives a journal step by step, and records the expected rows after each operation.
type crashRun struct {
	script
	after  []string // after[seq] = contents once operation seq is done
	rows   map[string]string
	random *rand.Rand
}

func newCrashRun(seed uint64) *crashRun {
	return &crashRun{after: []string{""}, rows: map[string]string{}, random: rand.New(rand.NewPCG(seed, 2))}
}

// step adds one to four operations and enqueues them; it returns the last sequence.
func (c *crashRun) step(j *Journal) uint64 {
	for range 1 + c.random.IntN(4) {
		seq := uint64(len(c.after))
		key := fmt.Sprintf("k%d", c.random.IntN(8))
		switch c.random.IntN(6) {
		case 0:
			c.del(seq, key)
			delete(c.rows, key)
		case 1:
			c.delRange(seq, "k2", "k5")
			for _, k := range []string{"k2", "k3", "k4"} {
				delete(c.rows, k)
			}
		default:
			value := fmt.Sprint(seq) + strings.Repeat("x", c.random.IntN(2000))
			if c.random.IntN(4) == 0 {
				value = drawValue(c.random)
			}
			c.set(seq, key, value)
			c.rows[key] = value
		}
		c.after = append(c.after, dump(c.rows))
	}
	c.send(j)
	return uint64(len(c.after) - 1)
}

// drawValue returns a value whose length is at a boundary of a varint, or exceeds a block of a table or of the WAL.
func drawValue(random *rand.Rand) string {
	lengths := []int{0, 1, 127, 128, 4 << 10, 16 << 10, 33 << 10}
	return strings.Repeat(string(rune(random.IntN(4))), lengths[random.IntN(len(lengths))])
}

func dump(rows map[string]string) string {
	var list []string
	for i := range 8 {
		if v, ok := rows[fmt.Sprintf("k%d", i)]; ok {
			list = append(list, fmt.Sprintf("k%d=%s", i, v))
		}
	}
	return strings.Join(list, " ")
}

// recoveredSeq opens a crashed file system and returns the operation whose state the rows match. If several
// match, it returns the last that is at most upTo.
func (c *crashRun) recoveredSeq(t *testing.T, fs vfs.FS, upTo uint64) (seq uint64, ok bool) {
	t.Helper()
	j := openMem(t, fs)
	defer closeNow(t, j)
	rows := contents(t, j)
	for s := int(upTo); s >= 0; s-- {
		if c.after[s] == rows {
			return uint64(s), true
		}
	}
	return 0, false
}

func percent(n int) vfs.CrashCloneCfg {
	return vfs.CrashCloneCfg{UnsyncedDataPercent: n, RNG: rand.New(rand.NewPCG(3, 4))}
}

// countLossyCrashes simulates a crash after every commit, and counts the crashes that lost a write that was
// reported as synced.
func countLossyCrashes(t *testing.T, durability *pebble.WriteOptions) int {
	fs := vfs.NewCrashableMem()
	j := openMem(t, fs)
	j.sync = durability
	_, until := watch(j)
	run := newCrashRun(1)
	count := 0
	for range require.Seeds(t, 60) {
		seq := run.step(j)
		until(seq)
		for _, unsynced := range []int{0, 100} {
			got, ok := run.recoveredSeq(t, fs.CrashClone(percent(unsynced)), seq)
			if !ok || got < seq {
				count++
			}
		}
	}
	closeNow(t, j)
	return count
}

func TestSyncedWritesSurviveACrash(t *testing.T) {
	if n := countLossyCrashes(t, pebble.Sync); n > 0 {
		t.Fatalf("after %d crashes something that was reported was missing", n)
	}
}

// This checks that the test above can fail.
func TestCrashesCatchAMissingSync(t *testing.T) {
	if n := countLossyCrashes(t, pebble.NoSync); n == 0 {
		t.Fatal("a journal that never syncs lost nothing in any crash: the test proves nothing")
	}
}

// At every file system operation, the disk holds a prefix of the journal's operations that includes all
// reported ones.
func TestCrashAnywhereLeavesAPrefix(t *testing.T) {
	for seed := range require.Seeds(t, uint64(3)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { crashAnywhere(t, seed) })
	}
}

func crashAnywhere(t *testing.T, seed uint64) {
	mem := vfs.NewCrashableMem()
	type crash struct {
		fs       *vfs.MemFS
		reported uint64
	}
	var reported atomic.Uint64
	var mu sync.Mutex
	var crashes []crash
	var armed atomic.Bool
	injector := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if armed.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			for _, unsynced := range []int{0, 100} {
				crashes = append(crashes, crash{mem.CrashClone(percent(unsynced)), reported.Load()})
			}
		}
		return nil
	})
	j := openMem(t, errorfs.Wrap(mem, injector))
	reports := make(chan uint64, 1024)
	j.Start(func(r *Report) { reported.Store(r.Synced); reports <- r.Synced })
	armed.Store(true)
	run := newCrashRun(seed)
	var seq uint64
	for range 6 {
		for range draw.Burst(run.random, 60) { // these steps may share a commit, of many blocks of the WAL
			seq = run.step(j)
		}
		for <-reports < seq {
		}
	}
	armed.Store(false)
	closeNow(t, j)
	for i, c := range crashes {
		got, ok := run.recoveredSeq(t, c.fs, seq)
		if !ok {
			t.Fatalf("crash %d: the rows are no prefix of the operations", i)
		}
		if got < c.reported {
			t.Fatalf("crash %d: rows end at operation %d, and %d was reported", i, got, c.reported)
		}
	}
	t.Logf("%d crashes", len(crashes))
}

func TestNewVolumeIsWholeOrEmptyAfterACrash(t *testing.T) {
	mem := vfs.NewCrashableMem()
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	injector := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			mu.Lock()
			defer mu.Unlock()
			crashes = append(crashes, mem.CrashClone(percent(0)), mem.CrashClone(percent(100)))
		}
		return nil
	})
	j := openMem(t, errorfs.Wrap(mem, injector))
	require.Success(t)(j.NextEpoch())
	closeNow(t, j)
	for i, fs := range crashes {
		j := openMem(t, fs) // fails the test if it can't be opened
		if id := j.Identity(); id.Cluster.IsZero() || id.Geometry != testGeometry || id.Epoch > 1 {
			t.Fatalf("crash %d: identity %+v", i, id)
		}
		closeNow(t, j)
	}
}
