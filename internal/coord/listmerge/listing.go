package listmerge

import (
	"bytes"
	"slices"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Listing is the state of one step.OpList. It merges the replicas' pages with the request table.
type Listing struct {
	Want int64 // number of keys requested
	Walk Walk
	// Entries are the hints from the request table. They are collected at both the start and the end of the
	// listing, because a record replayed in between can be missing from both the replica's page and the
	// final table.
	Entries []wire.Entry
}

// Add adds a hint to Entries.
func (l *Listing) Add(e wire.Entry) { l.Entries = append(l.Entries, e) }

// Sort puts Entries in listing order, and keeps only the newest entry of each key.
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

// Merge returns the next key from the pages and Entries, with its newest known head. Replica records up to
// version flushed count as absent.
//
// It returns false at the end of the partition, or at the end of a page whose replica has more
// (Walk.HasMore).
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

// newest returns the newest head above version flushed, or the zero head.
func newest(heads *[placement.MaxCopies]kv.Head, flushed kv.Version) (best kv.Head) {
	for _, h := range heads {
		if h.Newer(best) && (flushed.IsZero() || h.Version.Compare(flushed) > 0) {
			best = h
		}
	}
	return best
}
