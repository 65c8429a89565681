package replica_test

import (
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/server/store/memstore"
	"github.com/distributedstorage/ds/internal/test/require"
)

// noopStore is a store that does no work, so that only this package is measured.
type noopStore struct {
	replica.Store
	lsn   replica.LSN
	value []byte
	head  kv.Head
}

func (s *noopStore) Apply(batch []replica.Write, outcomes []replica.Outcome) (replica.LSN, error) {
	for i := range batch {
		outcomes[i] = replica.Outcome{Head: batch[i].Head}
	}
	s.lsn++
	return s.lsn, nil
}

func (s *noopStore) TryRead(_ kv.DB, _, dst []byte, _ *replica.Fetch) (kv.Head, []byte, replica.LSN, wire.Status) {
	return s.head, append(dst, s.value...), s.lsn, wire.StatusOK
}

const batchSize = 100

// runBatch handles one batch of requests and releases their responses.
func runBatch(tb testing.TB, p *peer, frames [][]byte, store *noopStore, dst []byte) []byte {
	if n, err := p.session.Handle(frames, store.lsn, &p.out); n != len(frames) || err != nil {
		tb.Fatal(n, err)
	}
	p.session.Queue.Add(&p.out)
	return p.session.Queue.Release(store.lsn, dst[:0])
}

func benchPeer(tb testing.TB, f wire.Frame) (*peer, [][]byte, *noopStore) {
	store := &noopStore{Store: memstore.New(), value: make([]byte, 100), lsn: 100}
	p := &peer{t: tb, replica: replica.New(replica.Config{Number: number}, store)}
	p.begin()
	require.NoError(tb, p.welcome(welcome()))
	for range batchSize {
		p.send(f)
	}
	return p, p.frames(), store
}

func TestHandleAllocatesNothing(t *testing.T) {
	for name, f := range map[string]wire.Frame{"apply": set(keyA, 5, "value"), "read": get(keyA)} {
		p, frames, store := benchPeer(t, f)
		var dst []byte
		allocs := testing.AllocsPerRun(100, func() { dst = runBatch(t, p, frames, store, dst) })
		if allocs != 0 {
			t.Errorf("%s: %v allocations a batch of %d", name, allocs, batchSize)
		}
	}
}

// To run: go test -bench Handle ./internal/server/replica. One op is one request with its response.
func BenchmarkHandle(b *testing.B) {
	for name, f := range map[string]wire.Frame{"Apply": set(keyA, 5, "value"), "Read": get(keyA)} {
		b.Run(name, func(b *testing.B) {
			p, frames, store := benchPeer(b, f)
			var dst []byte
			b.ReportAllocs()
			for i := 0; i < b.N; i += batchSize {
				dst = runBatch(b, p, frames, store, dst)
			}
		})
	}
}
