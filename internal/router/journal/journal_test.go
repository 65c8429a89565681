package journal

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/placement"
	routers "github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/sys/diskformat"
	"github.com/distributedstorage/ds/internal/test/require"
)

var testGeometry = placement.New(3, 1, 16)

func openMem(t *testing.T, fs vfs.FS) *Journal {
	t.Helper()
	return openWith(t, Options{FS: fs})
}

func openWith(t *testing.T, o Options) *Journal {
	t.Helper()
	o.Geometry = testGeometry
	j, err := Open("j", o)
	require.NoError(t, err)
	return j
}

func closeNow(t *testing.T, j *Journal) {
	t.Helper()
	require.NoError(t, j.Close())
}

// script builds effects as the core does.
type script struct{ step.Effects }

func (s *script) bytes(b string) step.Range {
	from := len(s.JournalBytes)
	s.JournalBytes = append(s.JournalBytes, b...)
	return step.Range{From: uint32(from), To: uint32(len(s.JournalBytes))}
}

func (s *script) set(seq uint64, key, value string) {
	s.Journal = append(s.Journal, step.JournalOp{Key: s.bytes(key), Value: s.bytes(value)})
	s.JournalSeq = seq
}

func (s *script) del(seq uint64, key string) {
	s.Journal = append(s.Journal, step.JournalOp{Delete: true, Key: s.bytes(key)})
	s.JournalSeq = seq
}

func (s *script) delRange(seq uint64, from, end string) {
	s.Journal = append(s.Journal, step.JournalOp{Delete: true, Key: s.bytes(from), End: s.bytes(end)})
	s.JournalSeq = seq
}

func (s *script) read(token uint64, key string) {
	s.JournalReads = append(s.JournalReads, step.JournalRead{Token: token, Key: s.bytes(key)})
}

// send enqueues the effects, then clears and reuses their memory, as the router does.
func (s *script) send(j *Journal) {
	j.Enqueue(&s.Effects)
	clear(s.JournalBytes)
	s.Reset()
}

// watch starts the journal, and returns its reports and a function that waits until a sequence is synced.
func watch(j *Journal) (reports chan Report, until func(seq uint64)) {
	reports = make(chan Report, 1024)
	j.Start(func(r *Report) {
		c := Report{Synced: r.Synced, Err: r.Err}
		for _, row := range r.Rows {
			c.Rows = append(c.Rows, Row{row.Token, row.Found, append([]byte(nil), row.Value...), row.Owned})
		}
		reports <- c
	})
	return reports, func(seq uint64) {
		for r := range reports {
			if r.Err != nil || r.Synced >= seq {
				return
			}
		}
	}
}

func contents(t testing.TB, j *Journal) string {
	t.Helper()
	var b strings.Builder
	err := j.Load(func(key, value []byte) error {
		fmt.Fprintf(&b, "%s=%s ", key, value)
		return nil
	})
	require.NoError(t, err)
	return strings.TrimSpace(b.String())
}

func TestRowsSurviveClosing(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	_, until := watch(j)
	var s script
	s.set(1, "a", "1")
	s.set(2, "b", "2")
	s.send(j)
	s.set(3, "c", "3")
	s.set(4, "d", "")
	s.del(5, "a")
	s.send(j)
	s.set(6, "e1", "x")
	s.set(7, "e2", "x")
	s.set(8, "f", "x")
	s.delRange(9, "e", "f")
	s.send(j)
	until(9)
	closeNow(t, j)

	j = openMem(t, fs)
	defer closeNow(t, j)
	require.Equal(t, contents(t, j), "b=2 c=3 d= f=x")
}

func TestCloseWritesWhatIsQueued(t *testing.T) {
	defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
	fs := vfs.NewMem()
	j := openMem(t, fs)
	var s script
	s.set(1, "a", "1")
	s.send(j)
	watch(j)
	closeNow(t, j)
	j = openMem(t, fs)
	defer closeNow(t, j)
	if got := contents(t, j); got != "a=1" {
		t.Fatalf("rows are %q", got)
	}
}

// A read sees the writes queued before it and none queued after it. Its result is reported only once those
// writes are synced.
func TestReadsAreOrderedWithWrites(t *testing.T) {
	j := openMem(t, vfs.NewMem())
	var s script
	s.set(1, "k", "old")
	s.read(10, "k")
	s.read(11, "absent")
	s.send(j)
	s.set(2, "k", "new")
	s.send(j)
	s.read(12, "k")
	s.send(j)
	s.del(3, "k")
	s.read(13, "k")
	s.send(j)

	reports, _ := watch(j)
	var got strings.Builder
	synced := false
	for rows := 0; rows < 4; {
		r := <-reports
		synced = synced || r.Synced == 3
		for _, row := range r.Rows {
			if !synced {
				t.Errorf("row %d came before its sync", row.Token)
			}
			fmt.Fprintf(&got, "%d:%v:%s ", row.Token, row.Found, row.Value)
			rows++
		}
	}
	if want := "11:false: 10:true:old 12:true:new 13:false: "; got.String() != want {
		t.Fatalf("rows %q, want %q", got.String(), want)
	}
	closeNow(t, j)
}

// A commit does not cover a step that is queued while it runs.
func TestStepDuringACommitWaitsForTheNext(t *testing.T) {
	j := openWith(t, Options{FS: vfs.NewMem(), Group: true})
	defer closeNow(t, j)
	send := func(seq uint64) {
		var s script
		s.set(seq, "k", "v")
		s.send(j)
	}
	sendSecond, synced := sync.OnceFunc(func() { send(2) }), make(chan uint64, 2)
	j.StartReplicated(func(routers.Proposal) error { sendSecond(); return nil }, func(r *Report) { synced <- r.Synced })
	send(1)
	require.Equal(t, <-synced, 1)
	require.Equal(t, <-synced, 2)
}

func TestIdentityIsMadeOnce(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	first := j.Identity()
	if first.Cluster.IsZero() || first.Journal.IsZero() || first.Router != 1 || first.Geometry != testGeometry || first.Epoch != 0 {
		t.Fatalf("identity of a new volume is %+v", first)
	}
	for want := uint64(1); want <= 3; want++ {
		if e, err := j.NextEpoch(); err != nil || e != want {
			t.Fatalf("epoch %d, error %v, want %d", e, err, want)
		}
		closeNow(t, j)
		j = openMem(t, fs)
		id := j.Identity()
		if id.Epoch != want {
			t.Fatalf("epoch %d after reopening, want %d", id.Epoch, want)
		}
		id.Epoch = 0
		if id != first {
			t.Fatalf("identity changed from %+v to %+v", first, id)
		}
	}
	closeNow(t, j)
}

func TestOperatorErrorsSayWhatToDo(t *testing.T) {
	fs := vfs.NewMem()
	held := openMem(t, fs)
	_, err := Open("j", Options{Geometry: testGeometry, FS: fs})
	require.ErrorContains(t, err, "can't be locked", "stop that one")
	closeNow(t, held)

	_, err = Open("j", Options{Geometry: placement.New(3, 1, 15), FS: fs})
	require.ErrorContains(t, err, "16 databases", "say 15", "start with the stored number of databases")

	j := openMem(t, fs) // the failed opens left it unlocked
	defer closeNow(t, j)
}

func TestDamagedIdentityIsRefused(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	bad := Identity{Format: singleFormat}
	row := bad.append(nil)
	row[5] ^= 1
	require.NoError(t, j.db.Set(identityKey, row, pebble.Sync))
	closeNow(t, j)
	_, err := Open("j", Options{Geometry: testGeometry, FS: fs})
	require.ErrorContains(t, err, "identity is corrupt", "restore the router's data directory")
}

func TestUnsupportedFormatIsNamed(t *testing.T) {
	for number, want := range map[int]string{
		diskformat.Router.Formats[0].Number - 1: "from before release 0.1.0",
		diskformat.Router.Newest().Number + 1:   "start that",
	} {
		fs := vfs.NewMem()
		j := openMem(t, fs)
		id := j.identity.append(nil)
		id[0] = byte(number)
		require.NoError(t, j.db.Set(identityKey, id, pebble.Sync))
		closeNow(t, j)
		_, err := Open("j", Options{Geometry: testGeometry, FS: fs})
		require.ErrorContains(t, err, want)
	}
}

// Release 0.1.0 left its own files in a server's volume, which the server then refused.
func TestServersVolumeIsLeftAlone(t *testing.T) {
	fs := vfs.NewMem()
	require.NoError(t, errors.Join(fs.MkdirAll("j", 0o755), diskformat.Server.WriteMarker(fs, "j", diskformat.Server.Newest())))
	_, err := Open("j", Options{Geometry: testGeometry, FS: fs})
	require.ErrorContains(t, err, "the volume of a server", "mount this router's own volume")
	if names, err := fs.List("j"); err != nil || len(names) != 2 { // format, LOCK
		t.Errorf("there are %v, %v", names, err)
	}
}

func TestRowsWithoutIdentityAreRefused(t *testing.T) {
	fs := vfs.NewMem()
	j := openMem(t, fs)
	require.NoError(t, j.db.Delete(identityKey, pebble.Sync))
	require.NoError(t, j.db.Set([]byte{corePrefix, 'x'}, nil, pebble.Sync))
	closeNow(t, j)
	_, err := Open("j", Options{Geometry: testGeometry, FS: fs})
	require.ErrorContains(t, err, "rows and no identity")
}

func TestOnTheRealFileSystem(t *testing.T) {
	dir := t.TempDir() + "/made/here"
	j, err := Open(dir, Options{Geometry: testGeometry})
	require.NoError(t, err)
	_, err = Open(dir, Options{Geometry: testGeometry})
	require.ErrorContains(t, err, "can't be locked")
	closeNow(t, j)
	j, err = Open(dir, Options{Geometry: testGeometry})
	require.NoError(t, err)
	closeNow(t, j)
}
