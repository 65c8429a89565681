package archive

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestCutFilter(t *testing.T) {
	var f cutFilter
	cut := changes.Cut{Time: scriptStart}
	countStored := func(cuts int, millis int64, writes uint64, flags changes.Flags, pace int64) (stored int) {
		for range cuts {
			cut.Time, cut.Last, cut.Flags = cut.Time+millis, cut.Last+writes, flags|changes.Complete
			if f.admit(new(cut), pace, false) {
				stored++
			}
		}
		return stored
	}
	require.Equal(t, countStored(60, 1000, 1, 0, 0), 60)
	require.Equal(t, countStored(60, 1000, 1, 0, 3000), 20)
	require.Equal(t, countStored(61, 1000, 0, 0, 0), 3)
	require.Equal(t, f.idlePoint().Time, cut.Time)
	require.Equal(t, countStored(5000, 1, 1, changes.BeforeFlush, 0), flushBurst+5)
	require.Equal(t, f.idlePoint(), nil)

	cut.Libraries = []string{"new"}
	require.Equal(t, countStored(1, 0, 1, changes.BeforeFlush|changes.HasLibraries, 0), 0)
	cut.Libraries = nil
	require.Equal(t, countStored(1, 0, 1, changes.BeforeFlush, 0), 0)
	require.Equal(t, countStored(1, 0, 0, changes.BeginsBase, 3000), 1)
	require.Equal(t, fmt.Sprint(f.stored.Libraries, f.stored.Flags&changes.HasLibraries != 0), "[new] true")
}

func TestNeedsBase(t *testing.T) {
	for _, c := range []struct {
		age, keep       time.Duration
		bytes, segments int64
		want            bool
	}{
		{time.Hour, 0, 201, 1, true}, {time.Hour, 0, 200, 1, false}, {time.Minute, 0, 999, 1, false},
		{time.Hour, 0, 1, maxLogSegments, true}, {time.Hour, time.Hour, 1, 1, true}, {time.Hour, 2 * time.Hour, 1, 1, false},
	} {
		h := header{Mark: Mark{Segment: c.segments}, Clock: c.age.Milliseconds(), LogBytes: c.bytes, Base: base{Bytes: 100}}
		if h.needsBase(c.keep) != c.want {
			t.Errorf("%+v", c)
		}
	}
}

func TestSpoolKeepsWhatContinuesTheArchive(t *testing.T) {
	s := newScript(t)
	spool := s.writer.spool
	uploaded := *spool.last.Load()
	for range 3 {
		s.point()
	}
	require.NoError(t, os.Truncate(spool.path(4), int64(len(s.get(4))-1)))
	for _, want := range []int64{3, 2} {
		require.Success(t)(spool.resume(&uploaded))
		require.Equal(t, spool.last.Load().Segment, want)
		files, _ := os.ReadDir(spool.dir)
		require.Equal(t, int64(len(files)), 1+want-uploaded.Segment) // with the lock
		uploaded.sum = []byte("of another archiver")
	}
}

// newArchiver returns an archiver that has resumed the script's archive, and has no router.
func (s *script) newArchiver() *archiver {
	a := &archiver{Config: Config{Store: s}, spool: s.writer.spool, status: status{note: func(string) {}}}
	require.NoError(s.t, a.resume(s.t.Context(), &Archive{store: s}))
	return a
}

func TestPointsWithoutTheirBaseAreNotReported(t *testing.T) {
	s := newScript(t)
	last, a := s.point(), s.newArchiver()
	a.lostBase.Store(2)
	feed := stream{archiver: a, writer: s.writer}
	for _, flags := range []changes.Flags{0, 0, changes.BeginsBase, changes.EndsBase} { // the second cut is idle
		require.Equal(t, a.status.report.Newest, last.At)
		s.next.Time, s.next.Flags = s.next.Time+1000, flags|changes.Complete
		if require.NoError(t, feed.addCut(new(s.next), false)); a.countSpooled() > 0 {
			require.NoError(t, a.upload(t.Context(), a.spool.last.Load().Segment))
		}
	}
	require.Equal(t, a.status.report.Newest, s.next.Time)
}

func TestUnreadableHistoryDoesNotPreventAStart(t *testing.T) {
	s := newScript(t)
	s.denied = segmentName(1)
	require.Equal(t, s.newArchiver().uploaded.Load().Segment, 2)
}

func TestRetentionOutlastsAWrongClock(t *testing.T) {
	s := newScript(t)
	s.cut(changes.Complete | changes.BeginsBase)
	right := s.cut(changes.Complete | changes.EndsBase).Time()
	s.next.Time += 365 * deletionDelay.Milliseconds()
	ahead := s.point().Time()
	require.Equal(t, len(open(t, s).ListRestarts(t.Context())), 0)
	for i, clock := range []time.Time{right, ahead} {
		s.clock = clock
		require.Success(t)(open(t, s).deleteExpired(t.Context(), retention{Period: time.Hour}, ahead))
		require.Equal(t, open(t, s).first, []int64{1, 4}[i])
	}
}

func TestChecksReachEverySegment(t *testing.T) {
	s := newScript(t)
	a, h := open(t, s), &header{Mark: Mark{Segment: 2500}, Base: base{First: 2}}
	for n := int64(3); n <= h.Segment; n++ {
		s.put(n, "")
	}
	var next int64
	checkAll := func() (err error) {
		for i := 0; i < 4 && err == nil; i++ {
			next, err = a.checkNeeded(t.Context(), h, next)
		}
		return err
	}
	for _, n := range []int64{3, 999, 1000, h.Segment} {
		require.NoError(t, checkAll())
		s.objects.Delete(segmentName(n))
		require.ErrorContains(t, checkAll(), segmentName(n))
		s.put(n, "")
	}
}

func TestOvertakenSpoolKeepsFlushedWrites(t *testing.T) {
	s := newScript(t)
	spool := s.writer.spool
	require.Success(t)(spool.resume(spool.last.Load()))
	s.set(0, "a")
	s.point()
	s.flush(0)
	note, err := spool.resume(&header{Mark: Mark{Segment: 9}}) // another leader has continued after segment 2
	require.NoError(t, err)
	require.Equal(t, strings.Contains(note, "before "+segmentName(3)), true)
	aside := objectstore.NewDirectory(filepath.Join(spool.dir, "before-flush"))
	require.NoError(t, aside.Create(t.Context(), segmentName(2), strings.NewReader(s.get(2))))
	require.Equal(t, listKeys(t, latest(t, aside)), "0:a")
}
