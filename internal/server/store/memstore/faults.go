package memstore

import (
	"slices"

	"github.com/distributedstorage/ds/internal/kv"
)

// Crash simulates a power loss and returns the reopened store. Unsynced writes are lost. The old store then
// returns store.ErrClosed.
func (s *Store) Crash() *Store {
	s.mu.Lock()
	s.release()
	s.mu.Unlock()
	next, err := s.volume.Open()
	if err != nil {
		panic(err) // the volume was just released
	}
	return next
}

// Clone returns an independent store on its own volume, with the same store ID and the same applied and
// durable contents.
func (s *Store) Clone() *Store {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := &Store{volume: s.volume.Snapshot(), applied: s.applied.clone(), durable: s.durable, highest: s.highest, failed: s.failed}
	c.volume.open = s.volume.open
	c.pending = slices.Clone(s.pending)
	c.computeDigests()
	return c
}

// Fail makes all later reads, writes and syncs fail, as after a failed fsync.
func (s *Store) Fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		s.failed = err
	}
}

// Corrupt flips a bit of the record's value, in memory and on the volume. It reports whether there was a
// value to corrupt.
func (s *Store) Corrupt(db kv.DB, key []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := recordKey{db, string(key)}
	hit := corruptRecord(&s.applied, at)
	for i := range s.pending {
		if c := &s.pending[i]; c.key == at && len(c.record.value) > 0 {
			c.record = flipBit(c.record)
		}
	}
	return corruptRecord(&s.volume.disk, at) || hit
}

func corruptRecord(s *state, at recordKey) bool {
	r := s.get(at)
	if len(r.value) == 0 {
		return false
	}
	s.put(at, flipBit(r))
	return true
}

func flipBit(r record) record {
	r.value = slices.Clone(r.value)
	r.value[0] ^= 1
	return r
}

// IsCorrupt reports whether the record's applied value fails its checksum. Unlike Read, it does not flag
// the record.
func (s *Store) IsCorrupt(db kv.DB, key []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.applied.get(recordKey{db, string(key)})
	return r.head.Exists() && !r.intact()
}
