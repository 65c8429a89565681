package search

import (
	"context"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// store is what the indexer needs from the store. An error that the store has replied is a respcodec.Refusal.
// Only takeCut must not be called concurrently.
type store interface {
	// takeCut returns the changes since its previous success, or a broken batch.
	takeCut(ctx context.Context, r cutRequest) (batch, error)
	// read passes the state of each key to use, in order. An error from use ends the call.
	read(ctx context.Context, keys []string, use func(i int, r reading) error) error
	// list returns a page of the keys with a prefix. The first cursor is 0.
	list(ctx context.Context, prefix string, cursor uint64) (page, error)
	// write runs a command that has an integer reply. If it was not sent, the error wraps errNotSent.
	write(ctx context.Context, words ...string) (int64, error)
}

// cutRequest describes the next cut.
type cutRequest struct {
	prefixes []string
	busy     []string // keys to read as of the cut
	expiry   int64    // if the cut's time reaches this one, it must be durable; 0 for none
}

// batch has the changes between two cuts.
type batch struct {
	now     int64
	broken  bool
	stale   bool    // the cut may be older than its request
	entries []entry // a later entry of a key replaces an earlier one
	// loggedBytes is the size of the records in the log, whether or not it has kept their values.
	loggedBytes int64
	// sealFailed means that the busy keys could not be read.
	sealFailed bool
}

// entry is a key of a batch or a listing. A zero head means that only a read can tell the key's state.
type entry struct {
	key      string
	head     kv.Head
	document *command.Document // nil if the key holds none, or must be read
}

// reading is the result of reading one key.
type reading struct {
	document *command.Document // nil if the key holds none, or on an error
	err      error             // a *documentFailure, or an error that may pass
}

// documentFailure means that a document is damaged or too large. It concerns no other key.
type documentFailure struct {
	text    string
	mayHeal bool // a read may succeed although the key is not written
}

// Error returns the error reply.
func (f *documentFailure) Error() string { return f.text }

// page is a part of a listing.
type page struct {
	entries  []entry
	next     uint64  // the next cursor, or 0 after the last page
	progress float64 // the share of the listing that is done after this page
}
