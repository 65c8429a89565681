package engine

import (
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Version identifies the content of a key.
type Version struct{ Seq, Checksum uint64 }

// VersionOf returns the version of a record.
func VersionOf(h kv.Head) Version { return Version{Seq: h.Version.Seq, Checksum: h.Checksum} }

// Matches reports whether a record has this version. A document that was read without a version matches no record.
func (v Version) Matches(h kv.Head) bool { return v.Seq != 0 && v == VersionOf(h) }

// Row names a key in the version that an index has.
type Row struct {
	Key     string
	Version Version
}

// Index holds a row for each document. The number of a row is that of its key in keys.
type Index struct {
	definition  *Definition
	maxRowBytes int64
	shelf       Shelf

	keys     names
	versions []Version
	marks    []mark
	// Each row is in one of these two sets. A failed row has no values, and matches no query.
	indexed, failed *roaring.Bitmap
	causes          lists[byte] // of the failures
	lastFailed      uint32
	missing         *roaring.Bitmap // the failed rows whose documents are damaged or too large; see CheckComplete

	columns []column          // by field
	present []*roaring.Bitmap // by field; nil without INDEXMISSING

	expiry      deadlines // of the keys
	fieldExpiry deadlines // of the first field that expires in a hash

	digests vectorDigests

	cells  []cell // by field; empty between calls
	stored cell   // see holdsCell
}

// mark is the state of a row in a comparison with a listing.
type mark uint8

const (
	unused mark = iota
	unconfirmed
	confirmed
)

// rowHeader is what a row has apart from its key and its values.
type rowHeader struct {
	version             Version
	expiry, fieldExpiry int64
	cause               string // not empty if the row has failed
	missing             bool
}

// New returns an empty index. A document whose row would need more than maxRowBytes of memory is a failure.
// Vectors, texts and token lists go to shelf, unless it is nil or refuses them. Close releases them.
func New(d *Definition, maxRowBytes int64, shelf Shelf) *Index {
	x := &Index{
		definition:  d,
		maxRowBytes: maxRowBytes,
		shelf:       shelf,
		keys:        newNames(),
		indexed:     roaring.New(),
		failed:      roaring.New(),
		missing:     roaring.New(),
		present:     make([]*roaring.Bitmap, len(d.fields)),
		digests:     vectorDigests{byField: make([][]uint64, len(d.fields))},
		cells:       make([]cell, len(d.fields)),
	}
	for _, f := range d.fields {
		x.columns = append(x.columns, newColumn(d, f, shelf))
		if f.has(indexMissing) {
			x.present[f.position] = roaring.New()
		}
	}
	return x
}

// Definition returns the definition that the index was made for.
func (x *Index) Definition() *Definition { return x.definition }

// Put replaces the row of a key, and confirms it. If d is nil or has another type, it removes the row. As in Redis,
// a document with a value that does not fit its field is a failure as a whole. Put keeps no reference to d.
func (x *Index) Put(key string, d *command.Document) {
	if d == nil || !x.definition.Accepts(d.Head) {
		x.Remove(key)
		return
	}
	header := rowHeader{version: VersionOf(d.Head), expiry: d.Head.Expiry, fieldExpiry: d.FieldExpiry}
	if x.definition.json {
		x.recallVectors([]byte(key), d.Content)
	}
	err := x.definition.extract(x.cells, d, x.maxRowBytes)
	if errors.Is(err, errRowTooLarge) {
		x.refuseRow(&header)
	} else if err != nil {
		header.cause = err.Error()
	}
	x.store([]byte(key), header)
}

// refuseRow makes a row that is too large a failure. That has no version, so that a comparison has it put again: the
// limit may have been raised since the index was saved.
func (x *Index) refuseRow(header *rowHeader) {
	header.version = Version{}
	header.missing = true
	header.cause = fmt.Sprintf("the indexed values of the document need more than %d bytes, "+
		"the most that --search-memory allows for one", x.maxRowBytes)
}

// PutFailure replaces the row of a key with a failure, for a document that the caller can't read.
func (x *Index) PutFailure(key string, h kv.Head, cause string) {
	if cause == "" {
		cause = "the document can't be read"
	}
	x.store([]byte(key), rowHeader{version: VersionOf(h), expiry: h.Expiry, cause: cause, missing: true})
}

// CheckComplete returns the error for a query while the index lacks a document that is live at now, and damaged or too
// large. Any query might match that document.
func (x *Index) CheckComplete(now int64) error {
	if x.missing.IsEmpty() {
		return nil
	}
	s := x.countRows(x.indexed, x.withoutExpired(x.missing, now))
	if s.Missing == 0 {
		return nil
	}
	return fmt.Errorf("ERR the index is incomplete until the document %.200q is replaced or deleted: %s",
		s.LastFailedKey, strings.TrimPrefix(s.LastFailure, "ERR "))
}

// store replaces a row with the values in x.cells, and empties those.
func (x *Index) store(key []byte, header rowHeader) {
	if header.cause == "" && !x.definition.fits(x.cells, x.maxRowBytes) {
		x.refuseRow(&header)
	}
	row, added := x.keys.add(key)
	isRewrite := !added && header.cause == "" && x.indexed.Contains(row)
	if !added && !isRewrite {
		x.clearRow(row)
	}
	*element(&x.versions, row) = header.version
	*element(&x.marks, row) = confirmed
	x.expiry.set(row, header.expiry)
	x.fieldExpiry.set(row, header.fieldExpiry)
	x.digests.set(row, x.cells)
	switch {
	case isRewrite:
		x.replaceValues(row)
	case header.cause == "":
		x.addValues(row)
	default:
		x.failed.Add(row)
		x.causes.set(row, []byte(header.cause))
		x.lastFailed = row
		if header.missing {
			x.missing.Add(row)
		}
	}
	for i := range x.cells {
		x.cells[i].reset()
	}
}

func (x *Index) addValues(row uint32) {
	x.indexed.Add(row)
	for i, c := range x.columns {
		c.add(row, &x.cells[i])
		if x.present[i] != nil && x.cells[i].present {
			x.present[i].Add(row)
		}
	}
}

// clearRow removes the values or the failure of a row.
func (x *Index) clearRow(row uint32) {
	for i, c := range x.columns {
		c.remove(row)
		if x.present[i] != nil {
			x.present[i].Remove(row)
		}
	}
	x.indexed.Remove(row)
	x.failed.Remove(row)
	x.missing.Remove(row)
	x.causes.clear(row)
}

// Remove removes the row of a key, if there is one.
func (x *Index) Remove(key string) {
	if row, found := x.keys.find([]byte(key)); found {
		x.removeRow(row)
	}
}

func (x *Index) removeRow(row uint32) {
	x.clearRow(row)
	x.expiry.set(row, 0)
	x.fieldExpiry.set(row, 0)
	x.marks[row] = unused
	x.keys.remove(row)
}

func (x *Index) key(row uint32) string { return string(x.keys.text(row)) }

func (x *Index) describeRow(row uint32) Row { return Row{Key: x.key(row), Version: x.versions[row]} }

// Version returns the version of a key's row.
func (x *Index) Version(key string) (v Version, found bool) {
	row, found := x.keys.find([]byte(key))
	if !found {
		return Version{}, false
	}
	return x.versions[row], true
}

// Failed reports whether the row of a key is a failure.
func (x *Index) Failed(key string) bool {
	row, found := x.keys.find([]byte(key))
	return found && x.failed.Contains(row)
}

// IsMissing reports whether the row of a key is a failure because its document is damaged or too large.
func (x *Index) IsMissing(key string) bool {
	row, found := x.keys.find([]byte(key))
	return found && x.missing.Contains(row)
}

// Keys iterates over the keys of all rows, also the failed and the expired ones.
func (x *Index) Keys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for row, m := range x.marks {
			if m != unused && !yield(x.key(uint32(row))) {
				return
			}
		}
	}
}

// BeginComparison makes all rows unconfirmed. The caller then passes a listing of the store to Confirm, puts the
// documents that differ, and finds the deleted ones with Unconfirmed.
func (x *Index) BeginComparison() {
	for row, m := range x.marks {
		if m == confirmed {
			x.marks[row] = unconfirmed
		}
	}
}

// Confirm reports whether the row of a key has the version of a record, and if so, confirms the row.
func (x *Index) Confirm(key string, h kv.Head) bool {
	row, found := x.keys.find([]byte(key))
	if !found || !x.versions[row].Matches(h) {
		return false
	}
	x.marks[row] = confirmed
	return true
}

// Unconfirmed returns the keys that were neither confirmed nor put since BeginComparison.
func (x *Index) Unconfirmed() (keys []string) {
	for row, m := range x.marks {
		if m == unconfirmed {
			keys = append(keys, x.key(uint32(row)))
		}
	}
	return keys
}

// RemoveExpired frees up to limit rows whose keys have expired at now, in Unix milliseconds, and returns their number.
// No later call may pass an earlier time. Results are the same whether or not it is called.
func (x *Index) RemoveExpired(now int64, limit int) (removed int) {
	for ; removed < limit && len(x.expiry.queue) > 0 && x.expiry.queue[0].at <= now; removed++ {
		x.removeRow(x.expiry.queue[0].row)
	}
	return removed
}

// ExpiredFields returns the hashes of which a field has expired at now, unless the key has too. They have changed
// without a write, so the caller must put them again before it searches at that time.
func (x *Index) ExpiredFields(now int64) (rows []Row) {
	for _, row := range x.fieldExpiry.appendDue(nil, now) {
		if expiry := x.expiry.get(row); expiry == 0 || expiry > now {
			rows = append(rows, x.describeRow(row))
		}
	}
	return rows
}

// withoutExpired returns the rows of a set whose keys are live at now. It may return the set itself.
func (x *Index) withoutExpired(rows *roaring.Bitmap, now int64) *roaring.Bitmap {
	due := x.expiry.appendDue(nil, now)
	if len(due) == 0 {
		return rows
	}
	return roaring.AndNot(rows, roaring.BitmapOf(due...))
}

// Memory returns the bytes of heap that the index needs, without garbage. Its cost does not depend on the rows.
func (x *Index) Memory() int64 {
	const fieldBytes = 512 // of an empty column
	bitmap := len(x.marks) / 8
	n := x.keys.memory() + sliceBytes(x.versions) + sliceBytes(x.marks) + bitmap + x.causes.memory()
	n += x.expiry.memory() + x.fieldExpiry.memory() + x.digests.memory()
	for i, c := range x.columns {
		n += fieldBytes + c.memory()
		if x.present[i] != nil {
			n += bitmap
		}
	}
	return int64(n)
}

// Stats describes the rows of an index, including those that have expired and are not yet removed.
type Stats struct {
	Documents int // without the failures
	Failures  int
	Missing   int   // among the failures; see CheckComplete
	Terms     int   // the distinct words of each text field
	Memory    int64 // bytes
	// These describe one failure, preferably a missing document, and the latest. They are empty if there is none.
	LastFailure, LastFailedKey string
}

// Stats returns the statistics of the index.
func (x *Index) Stats() Stats { return x.countRows(x.indexed, x.failed) }

func (x *Index) countRows(indexed, failed *roaring.Bitmap) Stats {
	s := Stats{Documents: int(indexed.GetCardinality()), Failures: int(failed.GetCardinality()), Memory: x.Memory()}
	for _, c := range x.columns {
		if text, ok := c.(*textColumn); ok {
			s.Terms += text.dictionary.terms.count
		}
	}
	if s.Missing = int(failed.AndCardinality(x.missing)); s.Missing > 0 {
		failed = roaring.And(failed, x.missing)
	}
	if s.Failures > 0 {
		row := x.lastFailed
		if !failed.Contains(row) {
			row = failed.Maximum()
		}
		s.LastFailure = string(x.causes.get(row))
		s.LastFailedKey = x.key(row)
	}
	return s
}
