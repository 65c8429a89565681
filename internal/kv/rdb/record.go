package rdb

import "github.com/distributedstorage/ds/internal/kv"

// Source has the method of io.Reader, which a pure package may not import.
type Source interface{ Read(p []byte) (int, error) }

// Sink has the method of io.Writer.
type Sink interface{ Write(p []byte) (int, error) }

// Record is a key with its value and expiry.
type Record struct {
	DB     int
	Key    []byte
	Expiry int64   // Unix milliseconds; 0 = it never expires
	Type   kv.Type // as clients see it

	// A string has these fields.
	Size  int64  // bytes of Value
	Value Source // must be read before the next record, and not beyond Size

	// A collection has these fields. So has a JSON document, whose only member has its text as the Name, and a
	// Bloom filter, whose members are its chunks.
	Len          int64   // number of members; -1 if the encoding does not state it in advance
	Members      Members // may be called once, before the next record
	FieldsExpire bool    // it is a hash whose members may have an expiry
}

// Members calls visit for each member of a collection, and stops at the first error. A member is valid until
// visit returns.
type Members func(visit func(*Member) error) error

// Member is an element of a list, a field of a hash, a member of a set or a sorted set, or a row of a stream.
type Member struct {
	Name   []byte
	Value  []byte  // of a hash field, or of a chunk
	Score  float64 // in a sorted set
	Expiry int64   // of a hash field, in Unix milliseconds; 0 = none
	Row    Row     // of a stream, which has none of the other fields
}

// Size returns the bytes of the member's name and value, or of its row.
func (m *Member) Size() int64 {
	size := len(m.Name) + len(m.Value)
	for _, word := range m.Row {
		size += len(word)
	}
	return int64(size)
}

// LongestWord returns the bytes of the member's name or value, or of the longest word of its row.
func (m *Member) LongestWord() int64 {
	longest := max(len(m.Name), len(m.Value))
	for _, word := range m.Row {
		longest = max(longest, len(word))
	}
	return int64(longest)
}

// Skipped counts the contents of a file that the store has no equivalent for.
type Skipped struct {
	Keys       map[string]int64 `json:"skipped-keys,omitempty"`        // by type
	Functions  int64            `json:"skipped-functions,omitempty"`   // libraries of FUNCTION LOAD
	ModuleData int64            `json:"skipped-module-data,omitempty"` // modules' global state, and their metadata on keys

	Indexes SearchIndexes `json:"skipped-indexes,omitzero"` // in that global state

	ModuleTypes []ModuleType `json:"-"` // the first maxModuleTypes types of the modules' keys
}
