package dump

import "io"

// Record is a key and what it has.
type Record struct {
	DB     int
	Key    []byte
	Expiry int64     // Unix milliseconds; 0 = it never expires
	Size   int64     // bytes of Value
	Value  io.Reader // read it before the next record
}

// Reader gives the records of a file.
type Reader interface {
	// Next returns io.EOF behind the last record, once the file was found to be whole. The record is
	// valid until the next call, which skips what is left of its value.
	Next() (*Record, error)
	// Skipped returns what Next has passed over so far.
	Skipped() Skipped
}

// Skipped counts the contents of a file that are not string keys.
type Skipped struct {
	Keys       map[string]int64 `json:"skipped-keys,omitempty"`        // by type
	Functions  int64            `json:"skipped-functions,omitempty"`   // libraries of FUNCTION LOAD
	ModuleData int64            `json:"skipped-module-data,omitempty"` // modules' global state, and their metadata on keys
}

// Writer makes a file.
type Writer interface {
	Write(r *Record) error
	// Close ends the file, and leaves what is below it open.
	Close() error
}
