package rounds

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

const (
	loggedKeyBytes = 40 // memory of an item of documentLog.newest
	prefixBytes    = 24 // memory of an item of documentLog.prefixes
	// A log keeps its buffer for the next cut if that is at most spareFactor times what the last one has used.
	spareFactor = 4
)

// documentLog has the changes that a connection's next DS CHANGES returns (document_changes.go). It keeps them in
// the format of that reply, so that a write costs one copy and no allocation.
type documentLog struct {
	conn     step.ConnID
	db       kv.DB
	packed   []byte   // the prefixes as requested
	prefixes [][]byte // sorted; none begins with another

	entries  []byte          // see changes.AppendChange; only those after the seal, if there is one
	newest   map[kv.Hash]int // the offset of each key's last entry
	outdated int             // bytes of the entries that a later one replaces

	sealed   []byte // the entries before the seal
	sealedAt int64  // expiry time of the seal; 0 if there is none

	soonest int64 // the earliest expiry of a logged document or field; 0 if there is none
}

// setPrefixes replaces the prefixes, and reports whether they differ.
func (l *documentLog) setPrefixes(packed []byte) (changed bool) {
	if bytes.Equal(l.packed, packed) {
		return false
	}
	l.packed = bytes.Clone(packed)
	all := command.UnpackPrefixes(l.packed)
	slices.SortFunc(all, bytes.Compare)
	l.prefixes = nil
	for _, prefix := range all {
		if !l.covers(prefix) {
			l.prefixes = append(l.prefixes, prefix)
		}
	}
	return true
}

// covers reports whether a key has one of the prefixes. Only the last that is not above the key can match.
func (l *documentLog) covers(key []byte) bool {
	at, isEqual := slices.BinarySearchFunc(l.prefixes, key, bytes.Compare)
	return isEqual || at > 0 && bytes.HasPrefix(key, l.prefixes[at-1])
}

// memory returns the bytes that the log occupies.
func (l *documentLog) memory() int64 {
	selection := len(l.packed) + prefixBytes*len(l.prefixes)
	return int64(selection + cap(l.entries) + cap(l.sealed) + loggedKeyBytes*len(l.newest))
}

// length returns the bytes of the entries that the next cuts will have.
func (l *documentLog) length() int64 { return int64(len(l.sealed) + len(l.entries) - l.outdated) }

// add makes e the newest entry of its key.
func (l *documentLog) add(hash kv.Hash, e *wire.Entry, value []byte) {
	if l.newest == nil {
		l.newest = map[kv.Hash]int{}
	}
	if offset, isLogged := l.newest[hash]; isLogged {
		key, size := l.readEntry(offset)
		if bytes.Equal(key, e.Key) {
			l.outdated += size
		}
	}
	l.newest[hash] = len(l.entries)
	l.entries = changes.AppendChange(l.entries, e, value)
	if l.outdated > len(l.entries)/2 {
		l.compact()
	}
}

// readEntry returns the key and the size of the entry at an offset.
func (l *documentLog) readEntry(offset int) (key []byte, size int) {
	var e wire.Entry
	_, rest, _ := changes.NextChange(l.entries[offset:], &e)
	return e.Key, len(l.entries) - offset - len(rest)
}

// compact removes the outdated entries. It may keep some if two keys have the same hash, which is harmless because
// they keep their order.
func (l *documentLog) compact() {
	if l.outdated == 0 {
		return
	}
	kept := 0
	for offset := 0; offset < len(l.entries); {
		key, size := l.readEntry(offset)
		hash := kv.HashKey(l.db, key)
		newest := l.newest[hash]
		newestKey, _ := l.readEntry(newest)
		if newest == offset {
			l.newest[hash] = kept
		}
		if newest == offset || !bytes.Equal(key, newestKey) {
			kept += copy(l.entries[kept:], l.entries[offset:offset+size])
		}
		offset += size
	}
	l.entries = l.entries[:kept]
	l.outdated = 0
}

// clearEntries empties entries.
func (l *documentLog) clearEntries() {
	if cap(l.entries) > spareFactor*len(l.entries) {
		l.entries, l.newest = nil, nil
	}
	l.entries = l.entries[:0]
	clear(l.newest)
}

// seal places the next cut after the entries so far. now is the expiry time.
func (l *documentLog) seal(now int64) {
	l.compact()
	l.sealed = append(l.sealed, l.entries...)
	l.sealedAt = now
	l.clearEntries()
}

// takeCut removes the entries up to the seal, or else all, and returns their batch. Its entries are valid until the
// next add. now is the expiry time.
func (l *documentLog) takeCut(now int64) changes.Batch {
	if l.sealedAt != 0 {
		batch := changes.Batch{Now: l.sealedAt, Sealed: true, Entries: l.sealed}
		l.sealed, l.sealedAt = nil, 0
		return batch
	}
	l.compact()
	batch := changes.Batch{Now: now, Entries: l.entries}
	l.clearEntries()
	l.soonest = 0
	return batch
}

// earlierExpiry returns the earlier of two expiries, of which 0 means never.
func earlierExpiry(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
