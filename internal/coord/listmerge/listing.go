package listmerge

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Listing is the state of one step.OpList. It merges what copies list with what the journal's table
// has.
type Listing struct {
	Want int64 // how many keys to look for
	Walk Walk
	// Entries are the notes of the journal's table. They are collected twice: when the listing
	// begins and when it ends. A record that a copy receives in between can be missing in the
	// copy's page, and in the table at the end.
	Entries []wire.Entry
}

// Add adds a note of the table.
func (l *Listing) Add(e wire.Entry) { l.Entries = append(l.Entries, e) }

// Sort puts Entries in the order of a listing. If a key is there twice, only the newest stays.
func (l *Listing) Sort() {
	slices.SortFunc(l.Entries, func(a, b wire.Entry) int {
		order := compareEntries(a, b)
		if order == 0 && a.Head != b.Head {
			order = 1
			if a.Head.Newer(b.Head) {
				order = -1
			}
		}
		return order
	})
	l.Entries = slices.CompactFunc(l.Entries, func(a, b wire.Entry) bool { return compareEntries(a, b) == 0 })
}

// Merge returns the next key of the pages and of Entries, with the newest head that is known of it.
// What copies have up to the version flushed counts as absent.
//
// It returns false at the end. That is the end of the partition, or that of a page if its copy has
// more (Walk.HasMore).
func (l *Listing) Merge(copies reqtable.Copies, flushed kv.Version) (*wire.Entry, bool) {
	first := l.Walk.peek(copies)
	if first == nil && l.Walk.HasMore(copies) {
		return nil, false
	}
	if len(l.Entries) > 0 && (first == nil || compareEntries(l.Entries[0], *first) < 0) {
		e := &l.Entries[0]
		l.Entries = l.Entries[1:]
		return e, true
	}
	if first == nil {
		return nil, false
	}
	e, heads, _ := l.Walk.Next(copies)
	e.Head = newest(heads, flushed)
	if len(l.Entries) > 0 && compareEntries(l.Entries[0], *e) == 0 {
		if l.Entries[0].Head.Newer(e.Head) {
			e.Head = l.Entries[0].Head
		}
		l.Entries = l.Entries[1:]
	}
	return e, true
}

// compareEntries orders keys of one database as listings do: by hash, then by key.
func compareEntries(a, b wire.Entry) int {
	ha, hb := kv.HashKey(a.DB, a.Key), kv.HashKey(b.DB, b.Key)
	switch {
	case ha < hb:
		return -1
	case ha > hb:
		return 1
	}
	return bytes.Compare(a.Key, b.Key)
}

// newest returns the newest head that is above the version flushed; the zero head if there is none.
func newest(heads *[placement.MaxCopies]kv.Head, flushed kv.Version) (best kv.Head) {
	for _, h := range heads {
		if h.Newer(best) && (flushed.IsZero() || h.Version.Compare(flushed) > 0) {
			best = h
		}
	}
	return best
}
