package journal

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/distributedstorage/ds/internal/coord/rows"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/test/draw"
	"github.com/distributedstorage/ds/internal/test/require"
)

// hintRun drives a member's journal as raft does, and has a model of its rows.
type hintRun struct {
	t     *testing.T
	j     *Journal
	index uint64
	batch pebble.Batch
	rows  map[string]string

	chunkBytes int
	burst      int // steps that are left before commitAndCheck reads the rows
}

func newHintRun(t *testing.T, fs vfs.FS) *hintRun {
	j := openWith(t, Options{FS: fs, Group: true, MemTable: minMemTable})
	t.Cleanup(func() { closeNow(t, j) })
	return &hintRun{t: t, j: j, rows: map[string]string{}, chunkBytes: routers.MaxChunkBytes}
}

// makeHintKey spreads numbers over both kinds of rows and two partitions.
func makeHintKey(n int) string {
	return fmt.Sprintf("%c\x00%c%d", []byte{rows.EntryRows, rows.ValueRows}[n%2], n/2%2, n)
}

func makeGroupKey(n int) string { return fmt.Sprintf("%c%05d", rows.GroupRows, n) }

func prefixKey(key string) []byte { return append([]byte{corePrefix}, key...) }

func (r *hintRun) setRow(key, value string) {
	r.rows[key] = value
	require.NoError(r.t, r.batch.Set(prefixKey(key), []byte(value), nil))
}

func (r *hintRun) deleteRow(key string) {
	delete(r.rows, key)
	require.NoError(r.t, r.batch.Delete(prefixKey(key), nil))
}

func (r *hintRun) commitBatch(cut uint64) {
	require.NoError(r.t, r.commitStep(routers.SplitStep(r.batch.Repr(), r.chunkBytes), cut))
	r.batch.Reset()
}

func (r *hintRun) commitStep(step routers.Proposal, cut uint64) error {
	chunks := step.Collect()
	var entries []*pb.Entry
	for _, chunk := range chunks {
		r.index++
		entries = append(entries, &pb.Entry{Index: new(r.index), Data: chunk})
	}
	return r.j.Write(&routers.Write{
		Save:    routers.Save{Entries: entries, Cut: cut, Sync: true},
		Applied: []routers.Applied{{Step: chunks, At: routers.Position{Index: r.index}}},
	})
}

func installSnapshot(t *testing.T, from, to *hintRun) {
	it, err := from.j.OpenSnapshot()
	require.NoError(t, err)
	install, valid := &routers.Install{At: routers.Position{Index: 1}}, it.First()
	require.NoError(t, to.j.StageSnapshot(0, &install.At, func() (key, value []byte, _ error) {
		if valid {
			key, value = slices.Clone(it.Key()), slices.Clone(it.Value())
			valid = it.Next()
		}
		return key, value, nil
	}))
	require.NoError(t, it.Close())
	require.NoError(t, to.j.Write(&routers.Write{Install: install}))
}

func (r *hintRun) changeRandomRows(random *rand.Rand) {
	for range 1 + random.IntN(4) {
		key := makeHintKey(random.IntN(12))
		if random.IntN(3) == 0 {
			key = makeGroupKey(int(r.index)/8 + random.IntN(4))
		}
		switch n := random.IntN(50); {
		case n == 0:
			end := key[:3] + "a"
			maps.DeleteFunc(r.rows, func(k, _ string) bool { return key <= k && k < end })
			require.NoError(r.t, r.batch.DeleteRange(prefixKey(key), prefixKey(end), nil))
		case n == 1:
			r.setRow("flag", fmt.Sprint(r.index))
		case n == 2:
			r.setRow(string(rows.MetaKey), fmt.Sprint(r.index))
		case n < 25:
			r.deleteRow(key)
		case n < 28:
			r.setRow(key, drawValue(random))
		default:
			r.setRow(key, strings.Repeat(fmt.Sprint(r.index), n%3))
		}
	}
}

// commitAndCheck commits the batch, and compares the rows with the model after each burst of steps.
func (r *hintRun) commitAndCheck(random *rand.Rand, capacity int) {
	r.commitBatch(0)
	if r.burst == 0 {
		checkRows(r.t, r.j, r.rows)
		r.burst = draw.Burst(random, capacity)
	}
	r.burst--
}

func checkRows(t *testing.T, j *Journal, want map[string]string) {
	t.Helper()
	got := map[string]string{}
	require.NoError(t, j.Load(func(key, value []byte) error { got[string(key)] = string(value); return nil }))
	if !maps.Equal(got, want) {
		t.Fatalf("the rows are %.300s, want %.300s", fmt.Sprintf("%q", got), fmt.Sprintf("%q", want))
	}
}

// After a crash at any disk operation, the rows match the stored position, and the log restores the rest.
func TestPendingRowsSurviveACrashAnywhere(t *testing.T) {
	mem, random := vfs.NewCrashableMem(), rand.New(rand.NewPCG(1, 2))
	var mu sync.Mutex
	after := []map[string]string{{}} // by index
	crashes := map[*vfs.MemFS]int{}  // the last synced index
	r := newHintRun(t, errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if synced := len(after) - 1; synced > 0 && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			crashes[mem.CrashClone(percent(0))], crashes[mem.CrashClone(percent(100))] = synced, synced
		}
		return nil
	})))
	for range require.Seeds(t, 50) {
		r.changeRandomRows(random)
		r.commitBatch(r.index / 9 * 9)
		mu.Lock()
		after = append(after, maps.Clone(r.rows))
		mu.Unlock()
	}
	mu.Lock()
	defer mu.Unlock()
	longest := 0
	for fs, synced := range crashes {
		j := openWith(t, Options{FS: fs, Group: true, MemTable: minMemTable})
		s, err := j.Join(0, 1)
		require.NoError(t, err)
		checkRows(t, j, after[s.At.Index])
		steps := s.UnappliedSteps()
		for _, step := range steps {
			require.NoError(t, j.applyStep(&routers.Applied{Step: routers.SplitStep(step, routers.MaxChunkBytes).Collect()}))
		}
		checkRows(t, j, after[max(synced, int(s.At.Index)+len(steps))])
		longest = max(longest, len(steps))
		closeNow(t, j)
	}
	if longest < 5 && require.IsFullScale(t) {
		t.Errorf("no crash lost more than %d steps: the test proves nothing", longest)
	}
}

func TestPendingRowsMatchTheModel(t *testing.T) {
	r, random := newHintRun(t, vfs.NewMem()), rand.New(rand.NewPCG(3, 4))
	_, err := r.j.Join(0, 1)
	require.NoError(t, err)
	for range require.Seeds(t, 3000) {
		r.changeRandomRows(random)
		r.commitAndCheck(random, 30)
	}
	checkRows(t, r.j, r.rows)
}

func TestReadSeesPendingRows(t *testing.T) {
	r, found := newHintRun(t, vfs.NewMem()), make(chan bool)
	propose := func(step routers.Proposal) error { return r.commitStep(step, 0) }
	r.j.StartReplicated(propose, func(report *Report) { found <- report.Rows[0].Found })
	var s script
	s.set(1, makeHintKey(1), "value")
	s.read(1, makeHintKey(1))
	if s.send(r.j); !<-found {
		t.Error("the read missed a committed hint")
	}
}

// A snapshot has the sender's pending rows, and replaces the receiver's pending rows and filter.
func TestSnapshotOfPendingRows(t *testing.T) {
	from, to := newHintRun(t, vfs.NewMem()), newHintRun(t, vfs.NewMem())
	from.setRow(makeHintKey(1), "sent")
	from.commitBatch(0)
	to.setRow(makeHintKey(1), "deleted")
	to.deleteRow(makeHintKey(1))
	to.setRow(makeHintKey(2), "replaced")
	to.commitBatch(0)

	installSnapshot(t, from, to)
	checkRows(t, to.j, from.rows)
	to.deleteRow(makeHintKey(1))
	to.commitBatch(0)
	checkRows(t, to.j, nil)
}

// A group row that is deleted in memory causes no write to Pebble, also after an earlier one has reached it.
func TestGroupRowsStayInMemory(t *testing.T) {
	r := newHintRun(t, vfs.NewMem())
	_, err := r.j.Join(0, 1)
	require.NoError(t, err)
	r.setRow(makeGroupKey(1), "stored")
	r.commitBatch(0)
	checkRows(t, r.j, r.rows)
	for n := 2; n < 10; n++ {
		r.setRow(makeGroupKey(n), "hints")
		r.commitBatch(0)
		r.deleteRow(makeGroupKey(n))
		r.commitBatch(0)
	}
	if p := &r.j.pending; len(p.rows) > 0 || p.bytes == 0 {
		t.Errorf("%d rows and %d bytes are pending", len(p.rows), p.bytes)
	}
	r.deleteRow(makeGroupKey(1))
	r.commitBatch(0)
	checkRows(t, r.j, nil)
}

// The values of a step of several chunks stay out of Pebble if they are soon deleted. Their memory is limited, and so
// is the log that a restart applies again.
func TestPendingRowsOfSplitSteps(t *testing.T) {
	const stepsPerTable = 4
	r, value := newHintRun(t, vfs.NewMem()), strings.Repeat("v", minMemTable/stepsPerTable-1000)
	_, err := r.j.Join(0, 1)
	require.NoError(t, err)
	countStepsUntilFlush := func(write func(n int)) (n int) {
		for before := r.j.StoredIndex(); r.j.StoredIndex() == before && n < 100; n++ {
			write(n)
			r.commitBatch(0)
		}
		checkRows(t, r.j, r.rows)
		return n
	}
	replace := func(n int) {
		r.deleteRow(makeHintKey(n))
		r.setRow(makeHintKey(n+1), value)
		r.setRow(string(rows.MetaKey), "time")
	}
	require.Equal(t, countStepsUntilFlush(replace), stepsPerTable+1)
	replaceLongKey := func(n int) {
		r.deleteRow(makeHintKey(n) + value[:len(value)/2])
		r.setRow(makeHintKey(n+1)+value[:len(value)/2], "")
	}
	require.Equal(t, countStepsUntilFlush(replaceLongKey), stepsPerTable+1)
}

// Once the values of a large step are deleted, the position is stored. So the log can be cut up to there without
// storing the values of the next step.
func TestLargeValuesStayOutOfPebbleAcrossCuts(t *testing.T) {
	r, value := newHintRun(t, vfs.NewMem()), strings.Repeat("v", minMemTable/2)
	require.Success(t)(r.j.Join(0, 1))
	for n := range 20 {
		r.setRow(makeHintKey(n), value)
		r.commitBatch(0)
		r.setRow(string(rows.ExpiryTimeKey), "time")
		r.commitBatch(r.j.StoredIndex())
		if _, isStored := r.j.readCoreRow([]byte(makeHintKey(n))); isStored {
			t.Fatalf("Pebble has the value of step %d", n)
		}
		r.deleteRow(makeHintKey(n))
		r.commitBatch(0)
		require.Equal(t, r.j.StoredIndex(), r.index)
	}
	checkRows(t, r.j, r.rows)
}

// The next leader continues the clock from a time that is only in memory, with the offset in that row.
func TestWallSeesPendingTime(t *testing.T) {
	const expiry, offset = 1e12, 1e9
	r := newHintRun(t, vfs.NewMem())
	require.Success(t)(r.j.Join(0, 1))
	meta := rows.Meta{ExpiryTime: expiry, WallOffset: offset}
	r.setRow(string(rows.MetaKey), string(meta.Append(nil)))
	step := routers.SplitStep(r.batch.Repr(), r.chunkBytes).Collect()
	applied := routers.Applied{Step: step, At: routers.Position{Index: 1}, Live: true}
	require.NoError(t, r.j.Write(&routers.Write{Applied: []routers.Applied{applied}}))
	require.Equal(t, r.j.StoredIndex(), 0)
	if wall := r.j.Wall(); wall < expiry+offset || wall > expiry+2*offset {
		t.Errorf("the wall clock is %d, want about %d", wall, int64(expiry+offset))
	}
}

// After a start, the deletion of a hint that Pebble never had needs neither a scan nor a tombstone.
func TestFilterIsCompleteAfterJoin(t *testing.T) {
	r := newHintRun(t, vfs.NewMem())
	r.setRow(makeHintKey(0), "stored")
	r.commitBatch(0)
	checkRows(t, r.j, r.rows)
	_, err := r.j.Join(0, 1)
	require.NoError(t, err)
	require.Equal(t, r.j.pending.stored.mayContain(prefixKey(makeHintKey(0))), true)
	require.Equal(t, r.j.pending.stored.mayContain(prefixKey(makeHintKey(1))), false)
}

// While a server is down, hints move to Pebble. After the backlog has drained, they stay in memory again.
func TestBacklogOfHints(t *testing.T) {
	const hints, size = 2000, 1000
	r := newHintRun(t, vfs.NewMem())
	for n := range hints {
		r.setRow(makeHintKey(n), strings.Repeat("v", size))
		if r.commitBatch(0); len(r.j.pending.rows)*size > minMemTable/2 {
			t.Fatalf("%d hints are in memory", len(r.j.pending.rows))
		}
	}
	checkRows(t, r.j, r.rows)
	for round := range 3 {
		for n := range hints {
			r.setRow(makeHintKey(n), "")
			r.deleteRow(makeHintKey(n))
		}
		if r.commitBatch(0); round == 2 && (len(r.j.pending.rows) > 0 || r.j.pending.bytes == 0) {
			t.Error("hints that were deleted in memory cause writes to Pebble")
		}
		checkRows(t, r.j, nil)
	}
}

// A start and a snapshot rebuild the filter. A stored row that it missed would outlive its deletion.
func TestEveryStoredRowCanBeDeletedAfterARebuild(t *testing.T) {
	for _, bySnapshot := range []bool{false, true} {
		for _, count := range []int{4, 1000} { // the second is a backlog, which is not scanned to its end
			r := newHintRun(t, vfs.NewMem())
			for n := range count {
				r.setRow(makeHintKey(n), "hint")
				r.setRow(makeGroupKey(n), "hints")
			}
			r.commitBatch(0)
			checkRows(t, r.j, r.rows)
			keys := slices.Collect(maps.Keys(r.rows))
			if bySnapshot {
				to := newHintRun(t, vfs.NewMem())
				require.Success(t)(to.j.Join(0, 1))
				installSnapshot(t, r, to)
				r = to
			} else {
				require.Success(t)(r.j.Join(0, 1))
			}
			for _, key := range keys {
				r.deleteRow(key)
			}
			r.commitBatch(0)
			checkRows(t, r.j, nil)
		}
	}
}

// A step of several chunks may also delete a range or a stored row, or follow pending changes of the same rows.
func TestSplitStepsMatchTheModel(t *testing.T) {
	r, random := newHintRun(t, vfs.NewMem()), rand.New(rand.NewPCG(5, 6))
	require.Success(t)(r.j.Join(0, 1))
	filler := strings.Repeat("v", routers.MaxChunkBytes)
	for range require.Seeds(t, 150) {
		r.changeRandomRows(random)
		if random.IntN(2) == 0 {
			r.setRow(makeHintKey(100), filler)
			r.deleteRow(makeHintKey(100))
			r.changeRandomRows(random)
		}
		r.commitAndCheck(random, minMemTable/routers.MaxChunkBytes)
	}
	checkRows(t, r.j, r.rows)
}

// The chunks of a step may end within any key, length or value.
func TestTinyChunksMatchTheModel(t *testing.T) {
	r, random := newHintRun(t, vfs.NewMem()), rand.New(rand.NewPCG(7, 8))
	require.Success(t)(r.j.Join(0, 1))
	for range require.Seeds(t, 1000) {
		r.chunkBytes = 1 + random.IntN(20)
		r.changeRandomRows(random)
		r.setRow(makeHintKey(random.IntN(12)), strings.Repeat("v", random.IntN(300)))
		r.commitAndCheck(random, 12)
	}
	checkRows(t, r.j, r.rows)
}

// A step that ends within a record is not deferred, so Pebble reports it.
func TestTruncatedStepIsNotDeferrable(t *testing.T) {
	r := newHintRun(t, vfs.NewMem())
	r.setRow(makeHintKey(1), strings.Repeat("v", 200))
	step := r.batch.Repr()
	for length := range len(step) + 1 {
		require.Equal(t, r.j.isDeferrable(routers.SplitStep(step[:length], 7).Collect()), length == len(step))
	}
}
