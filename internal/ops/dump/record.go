package dump

import "io"

// Record is a key with its value and expiry.
type Record struct {
	DB     int
	Key    []byte
	Expiry int64     // Unix milliseconds; 0 = it never expires
	Size   int64     // bytes of Value
	Value  io.Reader // must be read before the next record
}

// Reader iterates over the records of a file.
type Reader interface {
	// Next returns the next record, or io.EOF once the whole file has been verified. The record is valid
	// until the next call, which skips the unread rest of its value.
	Next() (*Record, error)
	// Skipped returns counts of the entries that Next has skipped so far.
	Skipped() Skipped
}

// Skipped counts the contents of a file that are not string keys.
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
