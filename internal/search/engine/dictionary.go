package engine

import (
	"slices"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// dictionary holds the terms of one field, which are its words or its tags, each with the rows that have it.
// A term ends with its last row.
type dictionary struct {
	terms    names
	postings []posting // by term
	setBytes int       // of all rowSets
	stems    *stems    // nil unless the field is stemmed
}

// posting holds the rows of a term. Most terms are identifiers with a single row, which need no allocation.
type posting struct {
	count uint32
	only  uint32 // the row, if set is nil
	set   *rowSet
}

// rowSet is a sorted slice while it is small, because a bitmap needs 80 bytes for each range of 65,536 rows.
type rowSet struct {
	few   []uint32
	many  *roaring.Bitmap
	bytes int
}

const (
	maxFewRows = 256
	// A bitmap is measured whenever its number of rows is a multiple of this, because that visits all its containers.
	measureInterval = 32
)

func newDictionary(stemmed bool) dictionary {
	d := dictionary{terms: newNames()}
	if stemmed {
		d.stems = &stems{roots: newNames()}
	}
	return d
}

// add records that a row has a term, and returns the term's number.
func (d *dictionary) add(text []byte, row uint32) uint32 {
	term, added := d.terms.add(text)
	p := element(&d.postings, term)
	if added {
		*p = posting{count: 1, only: row}
		if d.stems != nil {
			d.stems.add(text, term)
		}
		return term
	}
	if p.set == nil {
		if p.only == row {
			return term
		}
		p.set = &rowSet{few: []uint32{p.only}}
	}
	if added = p.set.add(row); added {
		p.count++
		d.measure(p)
	}
	return term
}

// remove records that a row does not have a term. It may be repeated, also after the term has ended.
func (d *dictionary) remove(term, row uint32) {
	p := &d.postings[term]
	removed := p.count == 1 && p.only == row
	if p.set != nil {
		removed = p.set.remove(row)
	}
	if !removed {
		return
	}
	p.count--
	if p.count > 0 {
		d.measure(p)
		return
	}
	if p.set != nil {
		d.setBytes -= p.set.bytes
	}
	*p = posting{}
	if d.stems != nil {
		d.stems.remove(d.terms.text(term), term)
	}
	d.terms.remove(term)
}

// measure updates the size of a set that has changed.
func (d *dictionary) measure(p *posting) {
	s := p.set
	if s.many != nil && p.count%measureInterval != 0 {
		return
	}
	d.setBytes -= s.bytes
	s.bytes = int(unsafe.Sizeof(*s)) + sliceBytes(s.few)
	if s.many != nil {
		s.bytes += bitmapBytes(s.many)
	}
	d.setBytes += s.bytes
}

func (d *dictionary) memory() int {
	n := d.terms.memory() + sliceBytes(d.postings) + d.setBytes
	if d.stems != nil {
		n += d.stems.roots.memory() + sliceBytes(d.stems.first) + sliceBytes(d.stems.next)
	}
	return n
}

// collectRows adds to found the rows among within that have one of the terms.
func (d *dictionary) collectRows(found *roaring.Bitmap, terms []uint32, within *roaring.Bitmap, b *budget) {
	for _, term := range terms {
		p := d.postings[term]
		few := []uint32{p.only}
		if p.set != nil {
			few = p.set.few
		}
		for _, row := range few {
			if within.Contains(row) {
				found.Add(row)
			}
		}
		cost := 5 * rowCost * len(few)
		if p.set != nil && p.set.many != nil {
			found.Or(roaring.And(p.set.many, within))
			cost = bitmapCost
		}
		if !b.spend(cost) {
			return
		}
	}
}

func (s *rowSet) add(row uint32) (added bool) {
	if s.many != nil {
		return s.many.CheckedAdd(row)
	}
	at, found := slices.BinarySearch(s.few, row)
	if found {
		return false
	}
	s.few = slices.Insert(s.few, at, row)
	if len(s.few) == maxFewRows {
		s.many = roaring.BitmapOf(s.few...)
		s.few = nil
	}
	return true
}

func (s *rowSet) remove(row uint32) (removed bool) {
	if s.many != nil {
		return s.many.CheckedRemove(row)
	}
	at, found := slices.BinarySearch(s.few, row)
	if found {
		s.few = slices.Delete(s.few, at, at+1)
	}
	return found
}

// bitmapBytes estimates the memory of a bitmap. Its arrays grow by appending, so about a quarter is unused.
func bitmapBytes(b *roaring.Bitmap) int {
	const headerBytes, containerBytes = 96, 56
	s := b.Stats()
	growing := s.ArrayContainerBytes + s.RunContainerBytes
	return int(headerBytes + s.Containers*containerBytes + growing*4/3 + s.BitmapContainerBytes)
}

// stems groups the words of a dictionary by their stem, in linked lists. A link is a term's number plus 1, or 0.
type stems struct {
	roots names
	first []uint32 // by root
	next  []uint32 // by term
}

func (s *stems) add(word []byte, term uint32) {
	root, _ := s.roots.add(stemStored(word))
	first := element(&s.first, root)
	*element(&s.next, term) = *first
	*first = term + 1
}

func (s *stems) remove(word []byte, term uint32) {
	root, _ := s.roots.find(stemStored(word))
	link := &s.first[root]
	for *link != term+1 {
		link = &s.next[*link-1]
	}
	*link = s.next[term]
	if s.first[root] == 0 {
		s.roots.remove(root)
	}
}

// appendForms appends the terms that have a stem.
func (s *stems) appendForms(terms []uint32, stem []byte) []uint32 {
	root, found := s.roots.find(stem)
	if !found {
		return terms
	}
	for link := s.first[root]; link != 0; link = s.next[link-1] {
		terms = append(terms, link-1)
	}
	return terms
}
