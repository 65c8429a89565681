package rows

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/kv"
)

// Rows of the journal: the key on the left, the value on the right. Numbers are big-endian in keys,
// so that the rows of a partition lie together, and little-endian in values.
//
//	m                                Meta: ceiling u64, settled u64, mark i64, generation u64,
//	                                 sequence u64, apart i64 if not 0
//	t                                mark i64, if it is newer than the one in m
//	a  server u16                    store id [16], apply sequence u64
//	b                                the layout, if copies have ever moved: placement.Layout.AppendHead
//	c  partition u16                 where its copies are, if they have moved: placement.Place
//	d  server u16, partition u16     a dirty mark: generation u64
//	e  partition u16, db u16, hash u64, key
//	                                 a note: head, owed u8, held u8, record u8
//	v  (as e)                        the value of the noted record
//	v  1024 u16, "scrub"             the scrub: status.Scrub, verified copies u8 of each partition [1024]
//	f  db u16                        a flush: version
//	s  low u64                       suspect versions: high u64, a bit for each partition [128]
//	l  epoch u64                     an earlier start: journal sequence u64, ceiling u64;
//	                                 empty for the start that runs
//	o                                the latest adoption (history.Adopted)
//	u                                standing.Fenced u8: this volume is not the latest

// The keys of rows of which there is only one.
var (
	LayoutKey = []byte{'b'}

	MetaKey = []byte{'m'}
	MarkKey = []byte{'t'}

	AdoptedKey = []byte{'o'}
	FencedKey  = []byte{'u'}

	// ScrubKey lies behind the values of the last partition. Releases up to 0.2.0 ignore a row there,
	// and refuse a journal with a row of an unknown kind.
	ScrubKey = append(appendNumbers([]byte{ValueRows}, kv.Partitions), "scrub"...)
)

// The first byte in the keys of all other rows, which says of what kind they are.
const (
	AppliedRows = 'a'
	PlaceRows   = 'c'
	DirtyRows   = 'd'
	EntryRows   = 'e'
	ValueRows   = 'v'
	FlushRows   = 'f'
	SuspectRows = 's'
	LifeRows    = 'l'
)

// Reached says how far somebody has come who reads all rows in the order of their keys. The answer
// is a part of kv.Partitions: 512 of 1,024 means that half is read. Notes count as the first half,
// and the values of noted records as the second. All other rows are few.
func Reached(row []byte) kv.Partition {
	switch {
	case len(row) > 2 && row[0] == EntryRows:
		return kv.Partition(binary.BigEndian.Uint16(row[1:]) / 2)
	case len(row) > 2 && row[0] == ValueRows:
		return kv.Partition((kv.Partitions + binary.BigEndian.Uint16(row[1:])) / 2)
	case len(row) == 0 || row[0] < EntryRows:
		return 0
	}
	return kv.Partitions / 2
}

// Append encodes m.
func (m *Meta) Append(b []byte) []byte {
	for _, n := range [...]uint64{m.Ceiling, m.Settled, uint64(m.Mark), m.Generation, m.Seq} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	if m.Apart != 0 {
		b = binary.LittleEndian.AppendUint64(b, uint64(m.Apart))
	}
	return b
}

// DecodeMeta decodes what Append made. It returns false for anything else.
func DecodeMeta(b []byte) (m Meta, ok bool) {
	if len(b) != 40 && len(b) != 48 {
		return m, false
	}
	n := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
	m = Meta{Ceiling: n(0), Settled: n(1), Mark: int64(n(2)), Generation: n(3), Seq: n(4)}
	if len(b) == 48 {
		m.Apart = int64(n(5))
	}
	return m, len(b) == 40 || m.Apart != 0
}

// The functions below build the keys of rows. A key is valid until the next one is built.

// NumberedKey is the kind of the row, then the numbers.
func (c *Journal) NumberedKey(kind byte, numbers ...uint16) []byte {
	c.keyBuf = appendNumbers(append(c.keyBuf[:0], kind), numbers...)
	return c.keyBuf
}

// LongKey is the kind of the row, then one long number.
func (c *Journal) LongKey(kind byte, n uint64) []byte {
	c.keyBuf = binary.BigEndian.AppendUint64(append(c.keyBuf[:0], kind), n)
	return c.keyBuf
}

// NoteKey is the key of a note (EntryRows), or of the value of its record (ValueRows).
func (c *Journal) NoteKey(kind byte, db kv.DB, hash kv.Hash, key []byte) []byte {
	c.keyBuf = appendNoteKey(c.keyBuf[:0], kind, db, hash, key)
	return c.keyBuf
}

func appendNoteKey(b []byte, kind byte, db kv.DB, hash kv.Hash, key []byte) []byte {
	b = appendNumbers(append(b, kind), uint16(hash.Partition()), uint16(db))
	return append(binary.BigEndian.AppendUint64(b, uint64(hash)), key...)
}

func appendNumbers(b []byte, numbers ...uint16) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint16(b, n)
	}
	return b
}
