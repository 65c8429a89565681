package valuelog

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// pendingFill holds the values of the latest batch that are not cached yet. Caching them before the sync
// costs SET a tenth of its throughput, so they are cached during the sync, while the responses wait anyway.
type pendingFill struct {
	keys   []replica.PrefetchKey
	values [][]byte // slices of the last frame's buffer
}

func (f *pendingFill) add(hash kv.Hash, value []byte) {
	f.keys, f.values = append(f.keys, replica.PrefetchKey{Hash: hash, Value: true}), append(f.values, value)
}

// FillCache caches the values of the latest batch. If it is not called, the next read or write does so.
func (v *volume) FillCache() {
	f := &v.pendingFill
	for from := 0; from < len(f.keys); from += prefetchBatch {
		keys := f.keys[from:min(from+prefetchBatch, len(f.keys))]
		v.cache.Prefetch(keys)
		for i, k := range keys {
			v.cache.Put(k.Hash, f.values[from+i], false) // evict nothing for a value that may never be read
		}
	}
	clear(f.values)
	f.keys, f.values = kv.DropIfLarger(f.keys[:0], maxIdleListBytes), kv.DropIfLarger(f.values[:0], maxIdleListBytes)
}

// maxIdleListBytes is the largest list for a batch that is kept for the next one.
const maxIdleListBytes = 256 << 10

// dropCached removes a value from the cache, even if it is still pending.
func (v *volume) dropCached(hash kv.Hash) {
	v.FillCache()
	v.cache.Drop(hash)
}
