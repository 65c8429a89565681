package valuelog

import (
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/replica"
)

// fresh is the values of the latest batch that have no copy in memory yet. Made before the sync, these
// cost SET a tenth of its speed. So they are made while the disk works, and the answers wait anyway.
type fresh struct {
	keys   []replica.Touched
	values [][]byte // in the frame that was written last
}

func (f *fresh) add(hash kv.Hash, value []byte) {
	f.keys, f.values = append(f.keys, replica.Touched{Hash: hash, Value: true}), append(f.values, value)
}

// Keep copies the values of the latest batch into memory. If nobody calls it, the next use of the store does.
func (s *Store) Keep() {
	f := &s.fresh
	for from := 0; from < len(f.keys); from += applyAtOnce {
		keys := f.keys[from:min(from+applyAtOnce, len(f.keys))]
		s.cache.Touch(keys)
		for i, k := range keys {
			s.cache.Put(k.Hash, f.values[from+i], false) // nothing goes for what may never be read
		}
	}
	clear(f.values)
	f.keys, f.values = f.keys[:0], f.values[:0]
}

// dropCopy forgets the copy of a value, also one that is still to be made.
func (s *Store) dropCopy(hash kv.Hash) {
	s.Keep()
	s.cache.Drop(hash)
}
