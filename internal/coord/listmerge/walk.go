package listmerge

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Walk merges the pages that several replicas returned for one listing. Entries are ordered by database,
// hash and key.
type Walk struct {
	At    kv.Cursor                 // after the last merged key: where the next pages start
	Pages [placement.MaxCopies]page // by replica
}

// page is the latest page from one replica.
type page struct {
	buf    []byte     // the whole page
	rest   []byte     // not decoded yet
	entry  wire.Entry // the latest decoded entry
	hash   kv.Hash    // of entry
	loaded bool       // entry is not merged yet
	more   bool       // the replica has entries after this page
}

// Restart drops all pages and continues at the cursor.
func (w *Walk) Restart(at kv.Cursor) {
	w.At = kv.Cursor{DB: at.DB, Hash: at.Hash, Key: append(w.At.Key[:0], at.Key...)}
	for i := range w.Pages {
		w.Pages[i] = page{buf: w.Pages[i].buf[:0]}
	}
}

// Fill stores a replica's page.
func (w *Walk) Fill(copy int, f *wire.Frame) {
	p := &w.Pages[copy]
	p.buf = append(p.buf[:0], f.Value...)
	p.rest, p.more = p.buf, f.More
}

// load decodes the page's next entry unless one is already loaded. It reports whether an entry is
// available.
func (p *page) load() bool {
	if p.loaded {
		return true
	}
	rest, ok := wire.NextEntry(p.rest, &p.entry)
	if !ok {
		return false
	}
	p.rest, p.loaded = rest, true
	p.hash = kv.HashKey(p.entry.DB, p.entry.Key)
	return true
}

// compare orders the next entries of two pages.
func (p *page) compare(o *page) int {
	switch {
	case p.entry.DB != o.entry.DB:
		return int(p.entry.DB) - int(o.entry.DB)
	case p.hash < o.hash:
		return -1
	case p.hash > o.hash:
		return 1
	}
	return bytes.Compare(p.entry.Key, o.entry.Key)
}

// Next returns the next key and each replica's head for it, which is zero if the replica lacks the key.
//
// It returns false when the pages are exhausted. If replica 0 sent a, b and c, and replica 1 sent a and b
// and has more, the walk stops after b, because replica 1 may have c.
func (w *Walk) Next(copies reqtable.Copies) (*wire.Entry, *[placement.MaxCopies]kv.Head, bool) {
	lowest := w.minPage(copies)
	if lowest < 0 {
		return nil, nil, false
	}
	var heads [placement.MaxCopies]kv.Head
	l := &w.Pages[lowest]
	for i := range w.Pages {
		if p := &w.Pages[i]; copies.Has(i) && p.loaded && p.compare(l) == 0 {
			heads[i] = p.entry.Head
			p.loaded = i == lowest // the remaining pages are still compared with it
		}
	}
	l.loaded = false
	w.At.Advance(l.entry.DB, l.hash, l.entry.Key)
	return &l.entry, &heads, true
}

// HasMore reports whether any of the replicas has entries after its page.
func (w *Walk) HasMore(copies reqtable.Copies) bool {
	for i := range w.Pages {
		if copies.Has(i) && w.Pages[i].more {
			return true
		}
	}
	return false
}

// peek returns the entry that Next would return, or nil.
func (w *Walk) peek(copies reqtable.Copies) *wire.Entry {
	if i := w.minPage(copies); i >= 0 {
		return &w.Pages[i].entry
	}
	return nil
}

// minPage returns the replica whose next entry sorts first. It returns -1 if there is none, or if an
// exhausted page has a successor.
func (w *Walk) minPage(copies reqtable.Copies) int {
	lowest := -1
	for i := range w.Pages {
		if !copies.Has(i) {
			continue
		}
		p := &w.Pages[i]
		switch {
		case p.load():
			if lowest < 0 || p.compare(&w.Pages[lowest]) < 0 {
				lowest = i
			}
		case p.more:
			return -1
		}
	}
	return lowest
}
