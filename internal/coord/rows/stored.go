package rows

import (
	"bytes"
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
)

// Stored looks up a row on the journal's disk. Its methods say what the rows mean. Everything in
// this file is for tests, so that they need not know the layout.
type Stored func(key []byte) (row []byte, there bool)

// Hint is what the journal's disk says about a key.
type Hint struct {
	Head       kv.Head         // of the record that is owed; zero if there is no note
	Owed, Held reqtable.Copies // those that lack the record, and those that have confirmed it
	Record     bool            // the journal has the value too
	Value      []byte
	Flushed    kv.Version // the key's database was emptied up to this version
}

// Whole is the head of the noted record if the journal can give the whole record: it is a delete,
// or its value is there and undamaged. Otherwise Whole is zero.
func (n *Hint) Whole() kv.Head {
	h := n.Head
	if h.Kind == kv.Tombstone || n.Record && kv.Checksum(h.Kind, h.Expiry, n.Value) == h.Checksum {
		return h
	}
	return kv.Head{}
}

// Note is what the disk says about a key.
func (rows Stored) Note(db kv.DB, key []byte) (n Hint) {
	at := appendNoteKey(nil, EntryRows, db, kv.HashKey(db, key), key)
	if row, ok := rows(at); ok {
		n = ReadRow(at, row).Hint
		n.Value, n.Record = rows(RecordKey(db, key))
	}
	at = appendNumbers([]byte{FlushRows}, uint16(db))
	if row, ok := rows(at); ok {
		n.Flushed = ReadRow(at, row).Hint.Flushed
	}
	return n
}

// Dirty reports whether the server's copy of the partition is marked.
func (rows Stored) Dirty(n placement.Server, p kv.Partition) bool {
	_, ok := rows(appendNumbers([]byte{DirtyRows}, uint16(n), uint16(p)))
	return ok
}

// Applied is the highest apply sequence that the disk knows of a server; 0 if it knows none.
func (rows Stored) Applied(n placement.Server) uint64 {
	if row, ok := rows(appendNumbers([]byte{AppliedRows}, uint16(n))); ok {
		return binary.LittleEndian.Uint64(row[16:])
	}
	return 0
}

// Apart is how far the wall clock was ahead of expiry time, in milliseconds.
func (rows Stored) Apart() int64 {
	row, _ := rows(MetaKey)
	m, _ := DecodeMeta(row)
	return m.Apart
}

// RecordKey is the key of the row that holds the value of a noted record.
func RecordKey(db kv.DB, key []byte) []byte {
	return appendNoteKey(nil, ValueRows, db, kv.HashKey(db, key), key)
}

// The kinds of rows that tests can tell from each other.
const (
	RowHint    = EntryRows
	RowRecord  = ValueRows   // the value of a noted record
	RowDirty   = DirtyRows   // a mark
	RowFlush   = FlushRows   // up to which version a database was emptied
	RowSuspect = SuspectRows // versions that a crash of the router left in doubt
)

// Row is one row, decoded.
type Row struct {
	Kind      byte
	Partition kv.Partition // of RowHint and RowRecord
	DB        kv.DB        // of RowHint, RowRecord and RowFlush
	Key       []byte       // the client's key, of RowHint and RowRecord
	Hint      Hint         // RowHint sets Head, Owed and Held; RowFlush sets Flushed
}

// ReadRow decodes a row. Without a value, it returns what the key alone says.
func ReadRow(key, value []byte) Row {
	if bytes.Equal(key, ScrubKey) {
		return Row{}
	}
	r := Row{Kind: key[0]}
	switch r.Kind {
	case RowHint, RowRecord:
		if len(key) < 13 { // no row, but the end of a range
			return r
		}
		r.Partition, r.DB, r.Key = kv.Partition(binary.BigEndian.Uint16(key[1:])), kv.DB(binary.BigEndian.Uint16(key[3:])), key[13:]
		if r.Kind == RowHint && len(value) > 0 {
			r.Hint.Head = kv.DecodeHead(value)
			r.Hint.Owed, r.Hint.Held = reqtable.Copies(value[kv.HeadSize]), reqtable.Copies(value[kv.HeadSize+1])
		}
	case RowFlush:
		r.DB = kv.DB(binary.BigEndian.Uint16(key[1:]))
		if len(value) > 0 {
			r.Hint.Flushed = kv.DecodeVersion(value)
		}
	}
	return r
}
