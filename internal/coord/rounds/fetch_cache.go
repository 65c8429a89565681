package rounds

import (
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// FetchCache keeps the large values that were fetched last, so that a repeated read transfers only heads.
// It also keeps a collection's long record from one round to the next.
//
// The replicas are still read, and decide which record is the newest. An entry is found by that record's
// head, so it needs no invalidation. Large values are immutable, so an entry costs no copy either. It expires
// after hotMillis, which frees the memory and lets a read find a corrupt replica again.
type FetchCache struct {
	values map[fetchedRecord][]byte
	queue  []fetchedAt // oldest first
	bytes  int64
}

type fetchedRecord struct {
	db   kv.DB
	hash kv.Hash
	head kv.Head
}

type fetchedAt struct {
	fetchedRecord
	millis int64 // monotonic
}

// maxFetchCacheBytes limits the cache, as does a quarter of Config.LargeBytes. One value may take all of it,
// because it displaces about as many bytes as its own fetch has moved.
const maxFetchCacheBytes = 16 << 20

// get returns the value of the record that o has found, or nil.
func (f *FetchCache) get(o *Op) []byte { return f.values[fetchedRecord{o.DB, o.Hash, o.Found}] }

// put offers a record that o has fetched or written.
func (f *FetchCache) put(b *step.Base, o *Op, head kv.Head, value []byte) {
	limit, n := min(maxFetchCacheBytes, b.Config.LargeBytes/4), int64(len(value))
	record := fetchedRecord{o.DB, o.Hash, head}
	if b.Config.HotBytes == 0 || n <= wire.LargeValue || n > limit || f.values[record] != nil {
		return
	}
	for f.bytes+n > limit {
		f.dropOldest()
	}
	if f.values == nil {
		f.values = map[fetchedRecord][]byte{}
	}
	f.values[record], f.queue, f.bytes = value, append(f.queue, fetchedAt{record, b.Time.MonoMillis}), f.bytes+n
}

// Bytes returns the size of the cached values.
func (f *FetchCache) Bytes() int64 { return f.bytes }

// Expire drops the old entries. now is in monotonic milliseconds.
func (f *FetchCache) Expire(now int64) {
	for len(f.queue) > 0 && now-f.queue[0].millis >= hotMillis {
		f.dropOldest()
	}
}

func (f *FetchCache) dropOldest() {
	record := f.queue[0].fetchedRecord
	f.queue, f.bytes = f.queue[1:], f.bytes-int64(len(f.values[record]))
	delete(f.values, record)
}
