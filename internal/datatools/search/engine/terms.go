package engine

import (
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"
)

// dictionary holds the words or tags of one field, each with its rows. A term ends with its last row.
type dictionary struct {
	ids   map[string]uint32
	terms []term
	free  []uint32
	stems map[string][]uint32 // nil unless the field is stemmed
}

// term needs no bitmap for a few rows, which is what most tags have.
type term struct {
	text string
	few  []uint32
	many *roaring.Bitmap
}

const maxFewRows = 64

func (t *term) count() int {
	if t.many != nil {
		return int(t.many.GetCardinality())
	}
	return len(t.few)
}

func (d *dictionary) add(text string, row uint32) uint32 {
	id, known := d.ids[text]
	if !known {
		if n := len(d.free); n > 0 {
			id, d.free = d.free[n-1], d.free[:n-1]
		} else {
			id, d.terms = uint32(len(d.terms)), append(d.terms, term{})
		}
		text = strings.Clone(text)
		if d.ids[text], d.terms[id].text = id, text; d.stems != nil {
			root := stem(text)
			d.stems[root] = append(d.stems[root], id)
		}
	}
	switch t := &d.terms[id]; {
	case t.many != nil:
		t.many.Add(row)
	case len(t.few) > 0 && t.few[len(t.few)-1] == row:
	case len(t.few) < maxFewRows:
		t.few = append(t.few, row)
	default:
		t.many, t.few = roaring.BitmapOf(append(t.few, row)...), nil
	}
	return id
}

func (d *dictionary) remove(id, row uint32) {
	t := &d.terms[id]
	if at := slices.Index(t.few, row); at >= 0 {
		t.few = slices.Delete(t.few, at, at+1)
	} else if t.many == nil || !t.many.CheckedRemove(row) {
		return // the row has the term twice
	}
	if len(t.few) > 0 || t.many != nil && !t.many.IsEmpty() {
		return
	}
	if d.stems != nil {
		root := stem(t.text)
		if d.stems[root] = slices.DeleteFunc(d.stems[root], func(other uint32) bool { return other == id }); len(d.stems[root]) == 0 {
			delete(d.stems, root)
		}
	}
	delete(d.ids, t.text)
	*t, d.free = term{}, append(d.free, id)
}

// rows returns the rows among within that have any of the terms.
func (d *dictionary) rows(ids []uint32, within *roaring.Bitmap) *roaring.Bitmap {
	found := roaring.New()
	for _, id := range ids {
		if t := &d.terms[id]; t.many != nil {
			found.Or(roaring.And(t.many, within))
		} else {
			found.AddMany(t.few)
		}
	}
	found.And(within)
	return found
}

func stem(word string) string {
	env := snowballstem.NewEnv(word)
	english.Stem(env)
	return env.Current()
}

const separators = " \t\r\n,.<>{}[]\"':;!@#$%^&*()-+=~|/?`"

// splitWords returns the words of a text in lower case. A backslash keeps a separator in its word.
func splitWords(text string, stopwords []string) (list []string) {
	var word []byte
	for i := 0; i <= len(text); i++ {
		switch {
		case i+1 < len(text) && text[i] == '\\':
			i++
			word = append(word, text[i])
		case i < len(text) && strings.IndexByte(separators, text[i]) < 0:
			word = append(word, text[i])
		case len(word) > 0:
			if w := strings.ToLower(string(word)); !slices.Contains(stopwords, w) {
				list = append(list, w)
			}
			word = word[:0]
		}
	}
	return list
}

// normalizeTag returns a tag as the dictionary has it.
func (f *field) normalizeTag(tag string) string {
	if tag = strings.TrimSpace(tag); !f.has("CASESENSITIVE") {
		return strings.ToLower(tag)
	}
	return tag
}
