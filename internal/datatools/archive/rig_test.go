package archive

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/dump"
	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

// memoryStore lists in random order, and counts requests.
type memoryStore struct {
	objectstore.Store
	objects  sync.Map // of strings
	requests atomic.Int64
	listed   atomic.Int64
	clock    time.Time // zero = the real one
	denied   string    // an object that can't be read

	down, losesResponses, overwrites atomic.Bool
}

func (m *memoryStore) String() string { return "s3://memory" }

func (m *memoryStore) begin() error {
	if m.requests.Add(1); m.down.Load() {
		return objectstore.ErrUnavailable
	}
	return nil
}

func (m *memoryStore) Create(_ context.Context, name string, body objectstore.Body) error {
	if err := m.begin(); err != nil {
		return err
	}
	content, err := io.ReadAll(io.NewSectionReader(body, 0, body.Size()))
	if _, exists := m.objects.LoadOrStore(name, string(content)); exists && !m.overwrites.Load() {
		return objectstore.ErrExists
	} else if m.losesResponses.Load() {
		return objectstore.ErrUnavailable
	}
	return err
}

func (m *memoryStore) Read(_ context.Context, name string, offset, _ int64) (io.ReadCloser, error) {
	if err := m.begin(); err != nil {
		return nil, err
	} else if name == m.denied {
		return nil, objectstore.ErrDenied
	} else if content, ok := m.objects.Load(name); ok {
		return io.NopCloser(strings.NewReader(content.(string)[offset:])), nil
	}
	return nil, objectstore.ErrNotFound
}

func (m *memoryStore) List(_ context.Context, prefix string, visit func(objectstore.Object) error) error {
	err := m.begin()
	for name, content := range m.objects.Range {
		if err != nil {
			break
		} else if strings.HasPrefix(name.(string), prefix) {
			m.listed.Add(1)
			err = visit(objectstore.Object{Name: name.(string), Size: int64(len(content.(string))), Modified: cmp.Or(m.clock, time.Now())})
		}
	}
	return err
}

func (m *memoryStore) Delete(_ context.Context, name string) error {
	m.objects.Delete(name)
	return m.begin()
}

func (m *memoryStore) get(n int64) string {
	content, _ := m.objects.Load(segmentName(n))
	return content.(string)
}

func (m *memoryStore) put(n int64, content string) { m.objects.Store(segmentName(n), content) }

// script writes an archive without a store. Its cuts are a second apart.
type script struct {
	*memoryStore
	t      *testing.T
	writer *segmentWriter
	next   changes.Cut
}

const scriptStart = 1_600_000_000_000

// newScript begins with an empty base, in segment 2.
func newScript(t *testing.T) *script {
	spool, err := openSpool(t.TempDir(), "")
	require.NoError(t, err)
	require.Success(t)(spool.resume(new(header)))
	s := &script{memoryStore: new(memoryStore), t: t}
	s.next = changes.Cut{Time: scriptStart, Databases: []changes.Database{{Visible: 0}, {Visible: 1}}}
	s.writer, err = newSegmentWriter(spool)
	require.NoError(t, err)
	t.Cleanup(func() { s.writer.close(); spool.lock.Close() })
	s.cut(changes.Opens | changes.BeginsBase)
	s.cut(changes.Complete | changes.EndsBase)
	return s
}

func newString(db kv.DB, key, value string, seq uint64, expiry int64) *record {
	r := &record{value: []byte(value)}
	r.DB, r.Key = db, []byte(key)
	r.Head = kv.Head{Kind: kv.Live, Version: kv.Version{Seq: seq}, Expiry: expiry, Length: uint32(len(value))}
	r.Head.Checksum = kv.Checksum(kv.Live, expiry, r.value)
	return r
}

func (s *script) add(r *record) { require.NoError(s.t, s.writer.addRecord(r)) }

// set writes a key for each letter.
func (s *script) set(db kv.DB, letters string) {
	for _, key := range letters {
		s.next.Last++
		s.add(newString(db, string(key), "v", s.next.Last, 0))
	}
}

func (s *script) cut(flags changes.Flags) Mark {
	s.next.Flags, s.next.Time = flags, s.next.Time+1000
	require.NoError(s.t, s.writer.addCut(&s.next))
	h := s.writer.spool.last.Load()
	s.put(h.Segment, string(require.ReadFile(s.t, s.writer.spool.path(h.Segment))))
	return h.Mark
}

func (s *script) point() Mark { return s.cut(changes.Complete) }

// flush returns the point before it.
func (s *script) flush(dbs ...int) Mark {
	defer s.flushUnseen(dbs...)
	return s.cut(changes.Complete | changes.BeforeFlush)
}

func (s *script) flushUnseen(dbs ...int) {
	for _, db := range dbs {
		s.next.Last++
		s.next.Databases[db].Flushed = s.next.Last
	}
}

func open(t *testing.T, store objectstore.Store) *Archive {
	t.Helper()
	a, err := Open(t.Context(), store)
	require.NoError(t, err)
	return a
}

func loadLatest(t *testing.T, store objectstore.Store) (*Point, error) {
	a, err := Open(t.Context(), store)
	if err != nil {
		return nil, err
	}
	m, err := a.Latest()
	if err != nil {
		return nil, err
	}
	p, err := a.Load(t.Context(), m)
	if err == nil {
		t.Cleanup(func() { p.Close() })
	}
	return p, err
}

func latest(t *testing.T, store objectstore.Store) *Point {
	t.Helper()
	p, err := loadLatest(t, store)
	require.NoError(t, err)
	return p
}

// describeKeys returns each key as JSON, by "database:key".
func describeKeys(t *testing.T, from dump.Reader) map[string]string {
	t.Helper()
	keys := map[string]string{}
	for r, err := from.Next(); err != io.EOF; r, err = from.Next() {
		require.NoError(t, err)
		var text strings.Builder
		w := dump.NewJSON(&text)
		require.NoError(t, w.Write(r))
		require.NoError(t, w.Close())
		keys[fmt.Sprintf("%d:%s", r.DB, r.Key)] = text.String()
	}
	return keys
}

func listKeys(t *testing.T, p *Point) string {
	t.Helper()
	from, _ := p.Open()
	return strings.Join(slices.Sorted(maps.Keys(describeKeys(t, from))), " ")
}
