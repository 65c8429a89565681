package journal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv"
)

// hintFilter tells which hint rows and group rows Pebble may have. The deletion of any other needs no tombstone.
// The zero value excludes no key.
type hintFilter struct {
	// A Bloom filter of the hint rows. It has one block for each kind of row and partition, so a short scan
	// rebuilds a block.
	blocks [2][kv.Partitions]filterBlock
	// Pebble has no group row above this key, unless it is empty. The keys of new group rows ascend.
	lastGroup []byte
}

type filterBlock struct {
	absent uint64 // the bits that no stored key hashes to
	skips  int    // calls of recheckKey until the next scan
}

const (
	// hintPrefixBytes covers corePrefix, the kind and the partition.
	hintPrefixBytes = 4
	// rechecksPerScan spreads the cost of a scan over that many tombstones.
	rechecksPerScan = 64
	// A scan gives up on a partition with a backlog of this size.
	maxScanRows, maxScanBytes = 64, 256 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// isHint reports whether a key belongs to a request table entry or to its value.
func isHint(key []byte) bool {
	return len(key) >= hintPrefixBytes && key[0] == corePrefix &&
		(key[1] == rows.EntryRows || key[1] == rows.ValueRows) && binary.BigEndian.Uint16(key[2:]) < kv.Partitions
}

// The range of the group rows.
var groupsFrom, groupsTo = []byte{corePrefix, rows.GroupRows}, []byte{corePrefix, rows.GroupRows + 1}

func isGroupRow(key []byte) bool { return bytes.HasPrefix(key, groupsFrom) }

func hashToBit(key []byte) uint64 { return 1 << (crc32.Checksum(key, castagnoli) % 64) }

func (f *hintFilter) findBlock(key []byte) *filterBlock {
	partition := binary.BigEndian.Uint16(key[2:])
	if key[1] == rows.EntryRows {
		return &f.blocks[0][partition]
	}
	return &f.blocks[1][partition]
}

// mayContain reports whether Pebble may have the row.
func (f *hintFilter) mayContain(key []byte) bool {
	if isGroupRow(key) {
		return len(f.lastGroup) == 0 || bytes.Compare(key, f.lastGroup) <= 0
	}
	return !isHint(key) || f.findBlock(key).absent&hashToBit(key) == 0
}

// addBatch adds the hints that a batch writes.
func (f *hintFilter) addBatch(batch *pebble.Batch) {
	for r := batch.Reader(); ; {
		kind, key, _, ok, _ := r.Next()
		if !ok {
			return
		}
		switch {
		case kind != pebble.InternalKeyKindSet:
		case isHint(key):
			f.findBlock(key).absent &^= hashToBit(key)
		case isGroupRow(key) && !f.mayContain(key):
			f.lastGroup = append(f.lastGroup[:0], key...)
		}
	}
}

// rebuild fills the filter with one scan for each kind of row, unless there is a backlog.
func (f *hintFilter) rebuild(db *pebble.DB) {
	for i, kind := range [...]byte{rows.EntryRows, rows.ValueRows} {
		absent := scanAbsentBits(db, []byte{corePrefix, kind}, []byte{corePrefix, kind + 1})
		for p := range f.blocks[i] {
			f.blocks[i][p] = filterBlock{absent, rechecksPerScan}
		}
	}
	f.lastGroup = findLastGroup(db)
}

// recheckKey is mayContain for a key that is probably a false positive. It sometimes rebuilds the key's block.
func (f *hintFilter) recheckKey(db *pebble.DB, key []byte) bool {
	if !isHint(key) {
		return true
	}
	block := f.findBlock(key)
	if block.skips--; block.skips < 0 {
		end := binary.BigEndian.AppendUint32(nil, binary.BigEndian.Uint32(key)+1)
		*block = filterBlock{block.absent | scanAbsentBits(db, key[:hintPrefixBytes], end), rechecksPerScan}
	}
	return f.mayContain(key)
}

// findLastGroup returns a value for hintFilter.lastGroup, or nil after an error.
func findLastGroup(db *pebble.DB) []byte {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: groupsFrom, UpperBound: groupsTo})
	if err != nil {
		return nil
	}
	defer it.Close()
	switch {
	case it.Last():
		return bytes.Clone(it.Key())
	case it.Error() != nil:
		return nil
	}
	return bytes.Clone(groupsFrom)
}

// scanAbsentBits returns the bits that no key in [from, end) hashes to, or 0 if the scan is incomplete.
func scanAbsentBits(db *pebble.DB, from, end []byte) uint64 {
	it, err := db.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: end})
	if err != nil {
		return 0
	}
	defer it.Close()
	absent, count, size := uint64(math.MaxUint64), 0, 0
	for ok := it.First(); ok && count < maxScanRows && size < maxScanBytes; ok = it.Next() {
		value := it.LazyValue()
		absent, count, size = absent&^hashToBit(it.Key()), count+1, size+value.Len()
	}
	if it.Valid() || it.Error() != nil {
		return 0
	}
	return absent
}
