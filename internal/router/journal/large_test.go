package journal

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/distributedstorage/ds/internal/coord/step"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/allocs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// shared adds a row whose value is passed by reference.
func (s *script) shared(seq uint64, key string, value []byte) {
	s.Journal = append(s.Journal, step.JournalOp{Key: s.bytes(key), Shared: value})
	s.JournalSeq = seq
}

// A step with a value larger than a memtable is atomic across a power loss at any point, and durable once
// reported.
//
//test:large
func TestCrashOfALargeStep(t *testing.T) {
	value := make([]byte, 4*minMemTable)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(value)
	mem := vfs.NewCrashableMem()
	var mu sync.Mutex
	var crashes []*vfs.MemFS
	armed := false
	injector := errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if armed && op.Kind != errorfs.OpFileWrite && op.Kind.ReadOrWrite() == errorfs.OpIsWrite && len(crashes) < 6 {
			crashes = append(crashes, mem.CrashClone(percent(0)), mem.CrashClone(percent(100)))
		}
		return nil
	})
	j := openWith(t, Options{FS: errorfs.Wrap(mem, injector), MemTable: minMemTable})
	_, until := watch(j)
	var s script
	s.set(1, "before", "x")
	s.send(j)
	until(1)
	mu.Lock()
	armed = true
	mu.Unlock()
	s.set(2, "entry", "x")
	s.shared(3, "value", value)
	s.set(4, "last", "x")
	s.send(j)
	until(4)
	require.Equal(t, j.db.Metrics().Flush.Count > 0, true) // so the batch no longer takes memory
	mu.Lock()
	armed = false
	reported := len(crashes)
	crashes = append(crashes, mem.CrashClone(percent(0)))
	mu.Unlock()
	closeNow(t, j)
	some, none := 0, 0
	for i, fs := range crashes {
		switch rows := largeRows(t, fs, value); {
		case rows == 4:
			some++
		case rows == 1 && i < reported:
			none++
		default:
			t.Fatalf("crash %d of %d: %d rows are there", i, len(crashes), rows)
		}
	}
	if some < 1 || none < 1 {
		t.Fatalf("%d crashes with the step, %d without: too few to prove anything", some, none)
	}
}

// largeRows counts a journal's rows, and checks that the large value is intact.
func largeRows(t *testing.T, fs vfs.FS, value []byte) (n int) {
	t.Helper()
	j := openWith(t, Options{FS: fs, MemTable: minMemTable})
	defer closeNow(t, j)
	err := j.Load(func(k, v []byte) error {
		if n++; string(k) == "value" && string(v) != string(value) {
			t.Errorf("%d bytes of the value are there, or others", len(v))
		}
		return nil
	})
	require.NoError(t, err)
	return n
}

// A step of very many rows is not copied under the router's lock, and the next step can't overwrite it.
func TestStepOfManyRows(t *testing.T) {
	const rows = 5000
	fs := vfs.NewMem()
	j := openWith(t, Options{FS: fs})
	value := strings.Repeat("v", segmentBytes/rows)
	var s script
	s.set(1, "value", value)
	for n := range rows {
		s.set(uint64(2+n), strconv.Itoa(n), value)
	}
	if n := allocs.Of(func() { s.send(j) }); n > segmentBytes/2 {
		t.Errorf("Enqueue allocated %d bytes", n)
	}
	s.set(rows+2, "next", "x")
	s.send(j)
	_, until := watch(j)
	until(rows + 2)
	closeNow(t, j)
	require.Equal(t, largeRows(t, fs, []byte(value)), rows+2)
}

// Wherever a crash interrupts the write of many log entries, the log has no gap and reaches the commit index.
func TestCrashWithinLargeLogWrite(t *testing.T) {
	const entries, committed = 6, 3
	save := routers.Save{Hard: &pb.HardState{Term: new(uint64(1)), Commit: new(uint64(committed))}, Sync: true}
	for n := range uint64(entries) {
		save.Entries = append(save.Entries, &pb.Entry{Term: save.Hard.Term, Index: new(n + 1), Data: make([]byte, minMemTable)})
	}
	mem := vfs.NewCrashableMem()
	var armed atomic.Bool
	crashes := make(chan *vfs.MemFS, 4*entries)
	injector := errorfs.InjectorFunc(func(op errorfs.Op) error {
		// Each batch exceeds the memtable, and so starts a new WAL.
		if armed.Load() && strings.HasSuffix(op.Path, ".log") && (op.Kind == errorfs.OpCreate || op.Kind == errorfs.OpReuseForWrite) {
			crashes <- mem.CrashClone(percent(0))
		}
		return nil
	})
	j := openWith(t, Options{FS: errorfs.Wrap(mem, injector), MemTable: minMemTable, Group: true})
	armed.Store(true)
	require.NoError(t, j.Write(&routers.Write{Save: save}))
	crashes <- mem.CrashClone(percent(0))
	closeNow(t, j)
	close(crashes)
	var lengths []int
	for fs := range crashes {
		j := openWith(t, Options{FS: fs, Group: true})
		s, err := j.Join(0, 1)
		closeNow(t, j)
		n := len(s.Log)
		if err != nil || uint64(n) < s.Hard.GetCommit() || n > 0 && !proto.Equal(s.Log[n-1], save.Entries[n-1]) {
			t.Fatalf("%d entries, state %v, error %v", n, s.Hard, err)
		}
		lengths = append(lengths, n)
	}
	if !slices.Contains(lengths, committed) || lengths[len(lengths)-1] != entries {
		t.Errorf("the crashes left logs of %v entries", lengths)
	}
}

// Each round leaves Pebble's queue of memtables at another length.
//
//test:large
func TestHugeBatchIsFreedBeforeItsReport(t *testing.T) {
	j, err := Open(t.TempDir(), Options{Geometry: testGeometry, MemTable: minMemTable})
	require.NoError(t, err)
	defer closeNow(t, j)
	_, until := watch(j)
	const valueBytes, hugeRows = minMemTable / 4, 128
	value, seq := make([]byte, valueBytes), uint64(0)
	before := allocs.Live()
	for round := range 6 {
		for _, rows := range append(slices.Repeat([]int{3}, round), hugeRows) {
			var s script
			for i := range rows {
				seq++
				s.shared(seq, strconv.Itoa(i), value)
			}
			s.send(j)
			until(seq)
		}
		allocs.Live() // under a memory limit, the journal runs this collection
		if growth := allocs.Live() - before; growth > hugeRows*valueBytes/2 {
			t.Errorf("round %d leaves %d MiB", round, growth>>20)
		}
	}
}
