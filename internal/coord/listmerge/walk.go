package listmerge

import (
	"bytes"

	"github.com/distributedstorage/ds/internal/coord/reqtable"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Walk merges pages of one listing that several copies have sent. Their order is by database, hash
// and key.
type Walk struct {
	At    kv.Cursor                 // behind the last key that was merged: where the next pages begin
	Pages [placement.MaxCopies]page // by copy
}

// page is the part of a listing that one copy has sent last.
type page struct {
	buf    []byte     // the whole page
	rest   []byte     // what is not decoded yet
	entry  wire.Entry // the latest one that was decoded
	hash   kv.Hash    // of entry
	loaded bool       // entry is not merged yet
	more   bool       // the copy has entries after the page
}

// Restart drops all pages, and goes on at the position.
func (w *Walk) Restart(at kv.Cursor) {
	w.At = kv.Cursor{DB: at.DB, Hash: at.Hash, Key: append(w.At.Key[:0], at.Key...)}
	for i := range w.Pages {
		w.Pages[i] = page{buf: w.Pages[i].buf[:0]}
	}
}

// Fill takes the page that a copy has sent.
func (w *Walk) Fill(copy int, f *wire.Frame) {
	p := &w.Pages[copy]
	p.buf = append(p.buf[:0], f.Value...)
	p.rest, p.more = p.buf, f.More
}

// load decodes the next entry of the page, unless entry is still to be merged. It reports whether
// there is one.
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

// Next returns the next key, and the head that each of the copies has of it; zero for those without
// the key.
//
// It returns false at the end of the pages. Say that copy 0 has sent the keys a, b and c, and copy
// 1 has sent a and b and has more. Then the walk ends after b. Nobody knows yet whether copy 1 has
// c.
func (w *Walk) Next(copies reqtable.Copies) (*wire.Entry, *[placement.MaxCopies]kv.Head, bool) {
	least := w.least(copies)
	if least < 0 {
		return nil, nil, false
	}
	var heads [placement.MaxCopies]kv.Head
	l := &w.Pages[least]
	for i := range w.Pages {
		if p := &w.Pages[i]; copies.Has(i) && p.loaded && p.compare(l) == 0 {
			heads[i] = p.entry.Head
			p.loaded = i == least // the others are still compared with it
		}
	}
	l.loaded = false
	w.At.Pass(l.entry.DB, l.hash, l.entry.Key)
	return &l.entry, &heads, true
}

// HasMore reports whether one of the copies has entries after its page.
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
	if i := w.least(copies); i >= 0 {
		return &w.Pages[i].entry
	}
	return nil
}

// least is the copy whose next entry comes first. It is -1 if there is none, or if nobody knows
// because a copy has more than its page.
func (w *Walk) least(copies reqtable.Copies) int {
	least := -1
	for i := range w.Pages {
		if !copies.Has(i) {
			continue
		}
		p := &w.Pages[i]
		switch {
		case p.load():
			if least < 0 || p.compare(&w.Pages[least]) < 0 {
				least = i
			}
		case p.more:
			return -1
		}
	}
	return least
}
