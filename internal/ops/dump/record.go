package dump

import (
	"io"

	"github.com/distributedstorage/ds/internal/kv"
)

// Record is a key with its value and expiry.
type Record struct {
	DB     int
	Key    []byte
	Expiry int64 // Unix milliseconds; 0 = it never expires
	Type   kv.Type

	// A string has these fields.
	Size  int64     // bytes of Value
	Value io.Reader // must be read before the next record

	// A collection has these fields.
	Len     int64   // number of members; -1 if the encoding does not state it in advance
	Members Members // may be called once, before the next record
}

// Members calls visit for each member of a collection, and stops at the first error. A member is valid until
// visit returns.
type Members func(visit func(*Member) error) error

// Member is an element of a list, a field of a hash, or a member of a set or a sorted set.
type Member struct {
	Name   []byte
	Value  []byte  // of a hash field
	Score  float64 // in a sorted set
	Expiry int64   // of a hash field, in Unix milliseconds; 0 = none. No Writer writes it.
}

// Size returns the bytes of the member's name and value.
func (m *Member) Size() int64 { return int64(len(m.Name) + len(m.Value)) }

// TypeName returns the name of a type in messages and in Skipped.
func TypeName(t kv.Type) string {
	if t == kv.TypeSortedSet {
		return "sorted set"
	}
	return t.String()
}

// ParseType returns the type that TYPE calls name, and whether the store has such a type.
func ParseType(name string) (kv.Type, bool) {
	for t := kv.TypeString; t <= kv.TypeSortedSet; t++ {
		if t.String() == name {
			return t, true
		}
	}
	return 0, false
}

// Reader iterates over the records of a file.
type Reader interface {
	// Next returns the next record, or io.EOF once the whole file has been verified. The record is valid
	// until the next call, which skips the unread rest of its value.
	Next() (*Record, error)
	// Skipped returns counts of the entries that Next has skipped so far.
	Skipped() Skipped
}

// Skipped counts the contents of a file that the store has no equivalent for.
type Skipped struct {
	Keys       map[string]int64 `json:"skipped-keys,omitempty"`        // by type
	Functions  int64            `json:"skipped-functions,omitempty"`   // libraries of FUNCTION LOAD
	ModuleData int64            `json:"skipped-module-data,omitempty"` // modules' global state, and their metadata on keys
}

// Writer writes records to a file.
type Writer interface {
	Write(r *Record) error
	// Close finishes the file. It does not close the underlying writer.
	Close() error
}
