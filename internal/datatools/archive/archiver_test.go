package archive

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/require"
)

const longLimit = require.WaitLimit

// archivedStore is a store with its archive.
type archivedStore struct {
	*embedtest.Cluster
	t      *testing.T
	db     *redis.Client
	bucket *memoryStore
	cfg    Config
}

func newSite(t *testing.T) *archivedStore {
	s := &archivedStore{Cluster: embedtest.New(t, embed.RouterConfig{Databases: 2}), t: t, bucket: new(memoryStore)}
	s.db = redis.NewClient(&redis.Options{Addr: s.Addr(), ReadTimeout: longLimit})
	t.Cleanup(func() { s.db.Close() })
	s.cfg = Config{Store: s.bucket, Router: respclient.Endpoint{Addr: s.Addr()}, Spool: t.TempDir(), Timeout: longLimit, StopTimeout: longLimit}
	return s
}

func (s *archivedStore) do(words ...any) {
	s.t.Helper()
	require.NoError(s.t, s.db.Do(s.t.Context(), words...).Err())
}

// process is a running archiver.
type process struct {
	t      *testing.T
	cancel func()
	wait   func() error
	notes  sync.Map
}

func (s *archivedStore) start() *process {
	ctx, cancel := context.WithTimeout(context.Background(), 2*longLimit)
	cfg, result := s.cfg, make(chan error, 1)
	p := &process{t: s.t, cancel: cancel, wait: sync.OnceValue(func() error { return <-result })}
	cfg.Note = func(text string) { s.t.Log(text); p.notes.Store(text, nil) }
	go func() { result <- Run(ctx, cfg) }()
	s.t.Cleanup(func() { _ = p.stop() })
	return p
}

func (p *process) stop() error { p.cancel(); return p.wait() }

func (p *process) await(part string) *process {
	p.t.Helper()
	require.Eventually(p.t, part, func() (found bool) {
		for text := range p.notes.Range {
			found = found || strings.Contains(text.(string), part)
		}
		return found
	})
	return p
}

func (s *archivedStore) awaitReport(goal string, holds func(health.Archive) bool) {
	s.t.Helper()
	require.Eventually(s.t, goal, func() bool {
		var r health.Archive
		text, _ := s.db.Do(s.t.Context(), "DS", "ARCHIVE", "STATUS").Text()
		return json.Unmarshal([]byte(text), &r) == nil && holds(r)
	})
}

//test:large
func TestBreaksNeedNoBase(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.do("MSET", "a", 1, "b", 1)
	s.StopRouter()
	s.bucket.down.Store(true)
	p := s.start().await("uploading failed")
	s.bucket.down.Store(false)
	p.await("reading the feed failed")
	s.StartAll()
	p.await("base is complete")
	s.KillRouter()
	s.StartAll()
	p.await("restore points resume")
	s.do("SET", "c", 1)
	require.NoError(t, p.stop())
	require.Equal(t, listKeys(t, latest(t, s.bucket)), "0:a 0:b 0:c")

	s.do("RENAME", "a", "d")
	s.cfg.Spool = t.TempDir()
	p = s.start().await("restore points resume")
	s.awaitReport("both gaps", func(r health.Archive) bool { return len(r.Gaps) >= 2 && r.Oldest <= r.Gaps[0].From })
	require.Equal(t, listKeys(t, latest(t, s.bucket)), "0:b 0:c 0:d")
	require.Equal(t, latest(t, s.bucket).Base(), 2)

	s.cfg.Spool, s.cfg.NewBase = t.TempDir(), true
	successor := s.start().await("FEEDBUSY")
	require.NoError(t, p.stop())
	require.NoError(t, successor.await("base is complete").stop())
	s.bucket.objects.Delete(segmentName(2))
	require.Equal(t, listKeys(t, latest(t, s.bucket)), "0:b 0:c 0:d")
}

func TestBucketOutage(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.cfg.SpoolBytes = 1
	p := s.start().await("base is complete")
	s.bucket.down.Store(true)
	s.do("SET", "a", 1)
	s.awaitReport("the error", func(r health.Archive) bool { return strings.Contains(r.Error, "unavailable") && r.SpoolBytes > 0 })
	p.await("the upload queue is full")
	s.do("SET", "b", 1)
	s.do("FLUSHALL")
	require.Equal(t, IsBehind(t.Context(), s.cfg.Router, longLimit, 0, s.bucket.String()), true)
	require.Equal(t, IsBehind(t.Context(), s.cfg.Router, longLimit, 0, "s3://other"), false)
	s.bucket.losesResponses.Store(true)
	s.bucket.down.Store(false)
	require.Equal(t, IsBehind(t.Context(), s.cfg.Router, longLimit, longLimit, s.bucket.String()), false)
	s.awaitReport("the flush", func(r health.Archive) bool { return r.Error == "" && len(r.Flushes) == 1 })
	require.NoError(t, Stop(t.Context(), s.cfg.Router, longLimit))
	require.NoError(t, p.wait())
	require.ErrorIs(t, s.db.Do(t.Context(), "DS", "ARCHIVE", "STATUS").Err(), redis.Nil)

	a := open(t, s.bucket)
	timeline, err := a.ReadTimeline(t.Context(), 10)
	require.NoError(t, err)
	require.Equal(t, len(timeline.Periods), 1)
	point, err := a.Load(t.Context(), timeline.Flushes[0].Before)
	require.NoError(t, err)
	defer point.Close()
	require.Equal(t, listKeys(t, point), "0:a 0:b")
}

//test:large
func TestRefusals(t *testing.T) {
	t.Parallel()
	s, other := newSite(t), newSite(t)
	s.bucket.overwrites.Store(true)
	require.ErrorIs(t, s.start().wait(), objectstore.ErrNoConditionalWrites)
	s.awaitReport("the cause", func(r health.Archive) bool { return strings.Contains(r.Error, "conditional") })
	s.bucket.overwrites.Store(false)

	p := s.start().await("base is complete")
	require.ErrorContains(t, s.start().wait(), "another archiver")
	other.cfg.Store = s.bucket
	require.ErrorIs(t, other.start().wait(), ErrForeign)

	for n, taken := int64(1), true; taken; n++ {
		_, taken = s.bucket.objects.LoadOrStore(segmentName(n), "of another archiver")
	}
	s.do("SET", "a", 1)
	require.ErrorIs(t, p.wait(), ErrConflict)
}

//test:large
func TestSpoolOutlastsTheStore(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.cfg.StopTimeout = time.Millisecond
	p := s.start().await("base is complete")
	s.bucket.down.Store(true)
	s.do("SET", "a", 1)
	require.ErrorIs(t, p.await("uploading failed").stop(), errNotUploaded)
	s.StopAll()
	s.bucket.down.Store(false)
	before := latest(t, s.bucket).Segment
	s.start()
	require.Eventually(t, "the upload", func() bool { return open(t, s.bucket).newest.Segment > before })
}

// A write has reached only the spool, which is then lost. The router must not have taken that write as
// archived, or the next archiver would need a base.
//
//test:large
func TestLostSpoolNeedsNoBase(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.cfg.StopTimeout = time.Millisecond //lint:duration the stop must time out
	p := s.start().await("base is complete")
	base := latest(t, s.bucket).Base()
	s.bucket.down.Store(true)
	s.do("SET", "a", 1)
	s.awaitReport("the spooled write", func(r health.Archive) bool { return r.Error != "" && r.SpoolBytes > 0 })
	require.ErrorIs(t, p.stop(), errNotUploaded)

	s.bucket.down.Store(false)
	s.cfg.Spool = t.TempDir()
	s.start()
	require.Eventually(t, "the write in the archive", func() bool { return listKeys(t, latest(t, s.bucket)) == "0:a" })
	require.Equal(t, latest(t, s.bucket).Base(), base)
}

//test:large
func TestUnwritableSpoolEndsTheArchiver(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	p := s.start().await("base is complete")
	require.NoError(t, os.Rename(s.cfg.Spool, filepath.Join(t.TempDir(), "moved")))
	s.do("SET", "a", 1)
	require.ErrorContains(t, p.wait(), "the upload queue can't be")
	require.NoError(t, s.start().await("restore points resume").stop())
	require.Equal(t, listKeys(t, latest(t, s.bucket)), "0:a")
}

//test:large
func TestDeletedBaseIsReplaced(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.do("SET", "a", 1)
	s.cfg.checkInterval = pollInterval
	p := s.start().await("base is complete")
	s.bucket.objects.Delete(segmentName(2)) // a lifecycle rule deletes in any order
	p.await("new points can't be restored").await("checking the base works again")
	require.Equal(t, listKeys(t, latest(t, s.bucket)), "0:a")
}

//test:large
func TestLateUploadOfAPredecessor(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	require.NoError(t, s.start().await("base is complete").stop())
	s.StopRouter()
	name := segmentName(open(t, s.bucket).newest.Segment)
	last, _ := s.bucket.objects.LoadAndDelete(name)
	p := s.start().await("reading the feed failed")
	s.bucket.objects.Store(name, last)
	s.StartAll()
	require.NoError(t, p.await("archiving to").stop())
}

// TestRetention continues an archive from years ago, whose cuts have no positions.
//
//test:large
func TestRetention(t *testing.T) {
	t.Parallel()
	s, old := newSite(t), newScript(t)
	old.cut(changes.Complete | changes.BeginsBase)
	kept := old.cut(changes.Complete | changes.EndsBase)
	old.next.Time += 2 * deletionDelay.Milliseconds()
	old.point()
	s.cfg.Store, s.cfg.Keep = old, Keep{Period: new(time.Hour), Force: true}
	s.start().await("deleted 3 segments")
	s.awaitReport("the oldest point", func(r health.Archive) bool { return r.Oldest == kept.At })
	v, err := open(t, old).Verify(t.Context(), time.Time{})
	require.NoError(t, err)
	require.Equal(t, v.From, kept)
}
