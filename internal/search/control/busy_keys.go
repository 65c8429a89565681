package control

import (
	"maps"
	"slices"
)

const (
	// maxBusyKeys bounds the transaction that reads the busy keys.
	maxBusyKeys = 1024
	// calmCuts is the number of cuts without a change after which a key is not busy any more.
	calmCuts = 64
	// manyReads tells a bulk update from a few large documents, which may be busy whatever their size.
	manyReads = 32
)

// BusyKeys holds the keys that were rewritten between a cut and their read. A read after the cut may never find
// such a key in the cut's version, so it is read in a transaction that also places the cut.
//
// Each cut pays for all busy keys. So a key becomes busy only the second time: the store rewrites each large document
// once, just after its creation.
type BusyKeys struct {
	keys       map[string]busyKey
	bytes      int64
	candidates map[string]bool // the keys that were added before
}

type busyKey struct {
	changedAt uint64 // the number of a cut
	seq       uint64 // of the key's version at that cut
	bytes     int64
}

// IsScattered reports whether writes are spread over many keys, because over a quarter of some reads have found their
// key unchanged. A key whose value the log can carry must then not become busy: such keys would prolong each cut, and
// so make the log drop more values.
func IsScattered(changed, reads int) bool { return 4*changed < 3*reads }

// ExceedsBusyKeys reports whether the documents that one cut has left to be read are more than busy keys could cover.
// Reading a part of them with each cut would only take time from the others.
func ExceedsBusyKeys(reads int, bytes int64, b Budget) bool {
	return reads > manyReads && bytes > b.Backlogs
}

// Add marks a key whose document has a size, unless that is its first time or the documents would exceed maxBytes.
func (b *BusyKeys) Add(key string, cut uint64, size, maxBytes int64) {
	if !b.candidates[key] {
		b.addCandidate(key)
		return
	}
	b.Remove(key)
	if len(b.keys) == maxBusyKeys || b.bytes+size > maxBytes {
		return
	}
	if b.keys == nil {
		b.keys = map[string]busyKey{}
	}
	b.keys[key] = busyKey{changedAt: cut, bytes: size}
	b.bytes += size
}

func (b *BusyKeys) addCandidate(key string) {
	if b.candidates == nil || len(b.candidates) == maxBusyKeys {
		b.candidates = map[string]bool{}
	}
	b.candidates[key] = true
}

// Remove forgets a key.
func (b *BusyKeys) Remove(key string) {
	b.bytes -= b.keys[key].bytes
	delete(b.keys, key)
}

// Clear forgets all keys.
func (b *BusyKeys) Clear() { *b = BusyKeys{} }

// Select forgets the keys that have calmed down, and returns the others for the transaction of a cut.
func (b *BusyKeys) Select(cut uint64) []string {
	for key, k := range b.keys {
		if k.changedAt+calmCuts < cut {
			b.Remove(key)
		}
	}
	return slices.Sorted(maps.Keys(b.keys))
}

// noteVersion records the version of a key at a cut. A batch has each busy key, whether it has changed or not.
func (b *BusyKeys) noteVersion(key string, cut, seq uint64) {
	if k, busy := b.keys[key]; busy && k.seq != seq {
		k.seq = seq
		k.changedAt = max(k.changedAt, cut)
		b.keys[key] = k
	}
}
