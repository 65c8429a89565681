package replica_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
)

// coldStore is a store that must fetch every value from disk.
type coldStore struct{ *memstore.Store }

func (d coldStore) TryRead(db kv.DB, key, dst []byte, from *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	head, lsn := d.Head(db, key)
	if _, found, _ := from.Get(uint64(lsn)); !found && head.Length > 0 {
		from.Add(uint64(lsn), func() ([]byte, error) { return nil, nil })
		return head, dst, lsn, replica.StatusDeferred
	}
	return d.Read(db, key, dst)
}

func admittedBy(t testing.TB, s replica.Store) *peer {
	p := &peer{t: t, replica: replica.New(replica.Config{Number: number}, s)}
	switch d := s.(type) {
	case coldStore:
		p.store = d.Store
	case editingStore:
		p.store = d.Store
	default:
		p.store = s.(*memstore.Store)
	}
	p.begin()
	require.NoError(t, p.welcome(welcome()))
	p.sync()
	return p
}

// resumeAll fetches and resumes deferred requests until none is left.
func (p *peer) resumeAll(late []*replica.DeferredRequest) string {
	p.t.Helper()
	for rounds := 0; len(late) > 0; rounds++ {
		if rounds > 2 {
			p.t.Fatal("a request waits again and again")
		}
		for _, l := range late {
			l.Run()
			p.session.Resume(l, &p.out)
		}
		late = p.session.TakeDeferred()
	}
	return p.release()
}

// Later requests overtake a read that waits for the disk. Its response reflects the record at the time it
// resumes.
func TestDeferredReads(t *testing.T) {
	gone := wire.Frame{Type: wire.Apply, Key: keyA, Head: kv.Head{
		Version: kv.Version{Seq: 6, Router: 1}, Kind: kv.Tombstone, Checksum: kv.Checksum(kv.Tombstone, 0, nil),
	}}
	for _, c := range []struct {
		name    string
		between wire.Frame
		answer  string
	}{
		{"nothing", head(keyB), `3 read status=0 v5 "a"`},
		{"a write", set(keyA, 6, "b"), `3 read status=0 v6 "b"`},
		{"a delete", gone, `3 read status=0 v6 ""`},
		{"a flush", wire.Frame{Type: wire.Flush, Version: kv.Version{Seq: 7, Router: 1}}, `3 read status=1 v0 ""`},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := admittedBy(t, coldStore{memstore.New()})
			p.send(set(keyA, 5, "a")).send(set(keyB, 5, "b")).handle()
			p.sync()
			expect(t, "requests without a disk read", p.send(get(keyA)).send(head(keyB)).handle(), `4 read status=0 v5 ""`)
			late := p.session.TakeDeferred()
			p.send(c.between).handle()
			p.sync()
			expect(t, "the deferred read", p.resumeAll(late), c.answer)
		})
	}
}

// Pages of records are the same whether the values are cached or fetched from disk.
func TestDeferredPages(t *testing.T) {
	near, far := memstore.New(), memstore.New()
	var got [2][]string
	for i, p := range []*peer{admittedBy(t, near), admittedBy(t, coldStore{far})} {
		for n, key := range keysIn(1, 0, 600) {
			p.send(set(key, uint64(n+1), fmt.Sprint("value ", n)))
		}
		p.handle()
		p.sync()
		f := wire.Frame{Type: wire.List, Code: wire.ListRecords, Partition: 1, Limit: 1 << 20}
		for more := true; more; {
			p.send(f)
			if n, err := p.session.Handle(p.frames(), p.durable, &p.out); n != 1 || err != nil {
				t.Fatal(n, err)
			}
			page := p.deferredResponse()
			var e wire.Entry
			for value, rest, has, ok := wire.NextRecord(page.Value, &e); ok; value, rest, has, ok = wire.NextRecord(rest, &e) {
				got[i] = append(got[i], fmt.Sprintf("%s=%s %v", e.Key, value, has))
				f.DB, f.Hash, f.Key = e.DB, kv.HashKey(e.DB, e.Key), bytes.Clone(e.Key)
			}
			more = page.More
		}
	}
	if len(got[0]) != 600 || !slices.Equal(got[0], got[1]) {
		t.Errorf("%d records and %d, or they differ", len(got[0]), len(got[1]))
	}
}

// deferredResponse resumes the deferred requests, and returns the single response.
func (p *peer) deferredResponse() wire.Frame {
	p.t.Helper()
	for _, l := range p.session.TakeDeferred() {
		l.Run()
		p.session.Resume(l, &p.out)
	}
	p.session.Queue.Add(&p.out)
	all := p.decode(p.session.Queue.Release(p.durable, nil))
	if len(all) != 1 {
		p.t.Fatalf("%d responses", len(all))
	}
	return all[0]
}

func TestDeferredReadKeepsNoReplacedValue(t *testing.T) {
	p := admittedBy(t, coldStore{memstore.New()})
	p.send(set(keyA, 5, "a")).send(get(keyA)).handle()
	for version := uint64(6); version < 10; version++ {
		late := p.session.TakeDeferred()
		require.Equal(t, len(late), 1)
		require.Equal(t, late[0].HasRun(), false)
		late[0].Run()
		p.send(set(keyA, version, "b")).handle()
		p.sync()
		p.session.Resume(late[0], &p.out)
	}
	expect(t, "the deferred read", p.resumeAll(p.session.TakeDeferred()), `2 read status=0 v9 "b"`)
}
