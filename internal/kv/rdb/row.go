package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"strconv"
)

// Row is a part of a stream, in the form of DS SNAPSHOT READ and DS XLOAD:
//
//	entry    ID FIELD VALUE [FIELD VALUE …]
//	stream   length first-id LAST-ID MAX-DELETED-ID ENTRIES-ADDED groups
//	group    GROUP LAST-DELIVERED-ID ENTRIES-READ pending consumers
//	pending  GROUP ID CONSUMER DELIVERY-TIME DELIVERY-COUNT
//	consumer GROUP CONSUMER SEEN-TIME ACTIVE-TIME pending
//	owned    GROUP CONSUMER ID
//	idmp-retention SECONDS PAIRS
//	idmp-pair      PRODUCER MESSAGE ID
//	idmp-counters  ADDED DUPLICATES
//	skip
//
// The entries, by ID, and the stream row come first. Each group is followed by its pending entries, by ID,
// and then by its consumers, each with the IDs that it owns. RDB names the owner only there, so a Reader
// leaves CONSUMER empty in a pending row. The words in lower case follow from other rows: a Reader sets them
// to zero, and a Writer ignores them.
//
// The rows of idempotent producers come last, and each is optional. The pairs are in the order of their
// producers. Only DS SNAPSHOT READ has skip rows, which mean nothing.
type Row [][]byte

// MaxRowWords is the most words that a Row may have.
const MaxRowWords = 1 << 20

// The first word of a Row.
const (
	RowEntry    = "entry"
	RowStream   = "stream"
	RowGroup    = "group"
	RowPending  = "pending"
	RowConsumer = "consumer"
	RowOwned    = "owned"

	RowRetention = "idmp-retention"
	RowPair      = "idmp-pair"
	RowCounters  = "idmp-counters"
	RowSkip      = "skip"
)

// rowWords has the number of words of each kind of row. An entry may have more.
var rowWords = map[string]int{
	RowEntry: 4, RowStream: 7, RowGroup: 6, RowPending: 6, RowConsumer: 6, RowOwned: 4,
	RowRetention: 3, RowPair: 4, RowCounters: 3, RowSkip: 1,
}

// Complete reports whether the row is of a known kind, and has as many words as that needs.
func (r Row) Complete() bool {
	return len(r) > 0 && (len(r) == rowWords[r.Kind()] || r.Kind() == RowEntry && len(r) > 2 && len(r)%2 == 0)
}

// Kind returns the row's first word.
func (r Row) Kind() string { return string(r[0]) }

// OfProducers reports whether the row is about idempotent producers. It may be empty.
func (r Row) OfProducers() bool {
	return len(r) > 0 && (r.Kind() == RowRetention || r.Kind() == RowPair || r.Kind() == RowCounters)
}

// ID returns the word at an index, which must be an ID.
func (r Row) ID(i int) StreamID {
	id, _ := ParseStreamID(r[i])
	return id
}

// Number returns the word at an index, which must be a number.
func (r Row) Number(i int) int64 {
	n, _ := strconv.ParseInt(string(r[i]), 10, 64)
	return n
}

// Reset starts a row of a kind, and reuses the memory of r.
func (r Row) Reset(kind string) Row { return AppendWord(r[:0], kind) }

// AppendWord appends a copy of a word. It reuses the memory of the word that the row had there before Reset.
func AppendWord[T string | []byte](r Row, word T) Row {
	if len(r) == cap(r) {
		return append(r, append([]byte(nil), word...))
	}
	r = r[:len(r)+1]
	last := &r[len(r)-1]
	if cap(*last) > 64<<10 {
		*last = nil // else long words at changing places would add up
	}
	*last = append((*last)[:0], word...)
	return r
}

// AppendID appends an ID as a word.
func (r Row) AppendID(id StreamID) Row {
	var b [41]byte
	return AppendWord(r, strconv.AppendUint(append(strconv.AppendUint(b[:0], id.Millis, 10), '-'), id.Sequence, 10))
}

// AppendNumbers appends each number as a word.
func (r Row) AppendNumbers(numbers ...int64) Row {
	var b [20]byte
	for _, n := range numbers {
		r = AppendWord(r, strconv.AppendInt(b[:0], n, 10))
	}
	return r
}

// StreamID is the ID of a stream's entry.
type StreamID struct{ Millis, Sequence uint64 }

// ParseStreamID parses an ID of the form 1700000000000-0.
func ParseStreamID(text []byte) (StreamID, error) {
	left, right, _ := bytes.Cut(text, []byte("-"))
	millis, err := strconv.ParseUint(string(left), 10, 64)
	sequence, err2 := strconv.ParseUint(string(right), 10, 64)
	if err != nil || err2 != nil {
		return StreamID{}, fmt.Errorf("%.50q is not a stream ID, such as 1700000000000-0", text)
	}
	return StreamID{millis, sequence}, nil
}

// Compare orders two IDs.
func (id StreamID) Compare(other StreamID) int {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Sequence, other.Sequence))
}

// AppendRaw appends the 16 bytes of an ID, whose order is that of the IDs.
func (id StreamID) AppendRaw(b []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, id.Millis), id.Sequence)
}

// DecodeRawID is the inverse of AppendRaw.
func DecodeRawID(b []byte) StreamID {
	return StreamID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}
