package rdb

import (
	"bytes"
	"encoding/binary"
	"math"
)

// A search module keeps the definitions of its indexes in its auxiliary data, in a private format that changes with
// its versions. The reader does not depend on that format to pass over it. It only looks for the names among the
// tagged fields, so that the tools can say which indexes are left behind.

// SearchIndexes describes the search indexes of a Redis or Valkey.
type SearchIndexes struct {
	Count int64    `json:"count"`
	Names []string `json:"names,omitempty"` // those that are known, up to maxIndexNames
}

const (
	// maxIndexNames bounds the names that a report keeps.
	maxIndexNames = 100
	// moduleHeadBytes is how much of a module's string is examined.
	moduleHeadBytes = 256
)

// Add counts an index. Its name is "" if that is unknown.
func (s *SearchIndexes) Add(name string) {
	s.Count++
	s.addName(name)
}

func (s *SearchIndexes) addName(name string) {
	if name != "" && len(s.Names) < maxIndexNames {
		s.Names = append(s.Names, name)
	}
}

// moduleField is a tagged field of a module's data.
type moduleField struct {
	tag    uint64
	number uint64 // for moduleUnsigned
	head   []byte // the beginning of a moduleString; valid until the next field
}

// skipModuleAux passes over the auxiliary data of a module, and notes the search indexes in it.
func (d *Reader) skipModuleAux() {
	name := decodeModuleType(d.readCount())
	d.skipLayout("ll") // when the module wrote it
	switch found := &d.skipped.Indexes; name {
	case "ft_index0":
		var finder redisIndexFinder
		d.visitModuleFields(finder.addField)
		finder.report(found)
	case "Vk-Search":
		d.visitModuleFields(func(f *moduleField) { findValkeyIndex(f, found) })
	default:
		d.skipModule()
	}
}

// visitModuleFields is skipModule with a call for each field.
func (d *decoder) visitModuleFields(visit func(*moduleField)) {
	var f moduleField
	for {
		f = moduleField{tag: d.readCount(), head: f.head[:0]}
		switch f.tag {
		case moduleEnd:
			return
		case moduleUnsigned:
			f.number = d.readCount()
		case moduleString:
			size, from := d.readLongString()
			f.head = d.readGrowing(f.head, from, min(size, moduleHeadBytes))
			d.skip(size-moduleHeadBytes, from)
		default:
			d.skipModuleField(f.tag)
		}
		visit(&f)
	}
}

// redisIndexFinder recognizes the names in the data of RediSearch 2.0 to Redis 8. That is the number of indexes,
// and then for each:
//
//	its name, two numbers (flags and a count), the fields, the rule, and optional lists of words
//
// So the name is the last string before the rule that is followed by exactly two numbers and a string. A rule begins
// with the type of the documents, and ends with a double.
type redisIndexFinder struct {
	state finderState
	found SearchIndexes

	name    string // the best candidate so far
	latest  string // the latest string without its final zero byte, or "" if it has none
	numbers int    // since that string
}

type finderState uint8

const (
	beforeCount finderState = iota
	seekingName
	insideRule
)

func (r *redisIndexFinder) addField(f *moduleField) {
	switch {
	case r.state == beforeCount:
		r.state = seekingName
		r.found.Count = int64(min(f.number, math.MaxInt32))
	case r.state == insideRule && f.tag == moduleDouble:
		r.state = seekingName
	case r.state == insideRule:
	case f.tag == moduleString:
		r.addString(f.head)
	default:
		r.numbers++
	}
}

func (r *redisIndexFinder) addString(s []byte) {
	if r.numbers == 2 {
		r.name = r.latest
	}
	r.latest, r.numbers = "", 0
	text, isTerminated := bytes.CutSuffix(s, []byte{0})
	switch {
	case string(text) == "HASH" || string(text) == "JSON":
		r.found.addName(r.name)
		r.state, r.name = insideRule, ""
	case isTerminated:
		r.latest = string(text)
	}
}

// report adds the indexes to a list. More names than indexes mean that the format has changed.
func (r *redisIndexFinder) report(to *SearchIndexes) {
	to.Count += r.found.Count
	if int64(len(r.found.Names)) > r.found.Count {
		return
	}
	for _, name := range r.found.Names {
		to.addName(name)
	}
}

// findValkeyIndex adds the index that a field of valkey-search defines, if any. Such a string is a protocol buffer:
//
//	field 1 = 1 (an index), field 2 = a count (optional), field 3 = { field 1 = the name, … }
func findValkeyIndex(f *moduleField, to *SearchIndexes) {
	const isIndex, countTag, schemaTag, nameTag = "\x08\x01", 0x10, 0x1a, 0x0a
	rest, ok := bytes.CutPrefix(f.head, []byte(isIndex))
	if !ok {
		return
	}
	_, rest, _ = cutVarint(rest, countTag)
	if _, rest, ok = cutVarint(rest, schemaTag); !ok {
		return
	}
	length, rest, _ := cutVarint(rest, nameTag)
	to.Add(string(rest[:min(length, uint64(len(rest)))]))
}

// cutVarint removes a protocol buffer's tag and the number that follows it, if b begins with those.
func cutVarint(b []byte, tag byte) (n uint64, rest []byte, ok bool) {
	if len(b) == 0 || b[0] != tag {
		return 0, b, false
	}
	n, size := binary.Uvarint(b[1:])
	if size <= 0 {
		return 0, b, false
	}
	return n, b[1+size:], true
}
