package engine

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
	"github.com/distributedstorage/ds/internal/kv"
)

// index holds the indexed values of the documents, but not the documents.
type index struct {
	*schema
	definition string

	ids     map[string]uint32
	rows    []row
	free    []uint32
	live    *roaring.Bitmap // the rows without a failure
	columns []*column
	words   int // of all texts

	failures    map[uint32]string // the documents that do not fit the schema
	fieldExpiry map[uint32]int64  // when a hash changes without a write

	round uint32
}

type row struct {
	key           string
	seq, checksum uint64
	expiry        int64
	words, seen   uint32
}

func (r *row) isAt(h kv.Head) bool {
	return r.seq == h.Version.Seq && r.checksum == h.Checksum && r.seq != 0
}

// column holds one field of all rows. Only the slices for its kind are used.
type column struct {
	*field
	dictionary
	present *roaring.Bitmap

	texts   []string             // for sorting: the first tag, or the start of the text
	first   []uint32             // 1 + the first term of a tag
	rest    map[uint32][]uint32  // its other terms
	tokens  [][]uint32           // the terms of a text, in order
	numbers []float64            // the first number, or NaN
	further map[uint32][]float64 // the other numbers, or the coordinates
	vectors [][]float32
}

const (
	sortedTextBytes = 128
	valueBreak      = math.MaxUint32 // in tokens, between the elements of an array
)

func newIndex(definition string, s *schema) *index {
	x := &index{schema: s, definition: definition, ids: map[string]uint32{}, live: roaring.New(), failures: map[uint32]string{}, fieldExpiry: map[uint32]int64{}}
	for _, f := range s.fields {
		c := &column{field: f, present: roaring.New(), rest: map[uint32][]uint32{}, further: map[uint32][]float64{}}
		if c.ids = map[string]uint32{}; f.kind == textKind && !f.has("NOSTEM") {
			c.stems = map[string][]uint32{}
		}
		x.columns = append(x.columns, c)
	}
	return x
}

func (x *index) column(name string) *column {
	for _, c := range x.columns {
		if c.name == name {
			return c
		}
	}
	return nil
}

func (x *index) accepts(h kv.Head) bool {
	return h.Kind == kv.Live && (x.json && h.Type == kv.TypeJSON || !x.json && h.Type.Visible() == kv.TypeHash)
}

// put replaces the row of a key. d is nil if the key holds no document.
func (x *index) put(key string, d *command.Document) {
	if id, known := x.ids[key]; known {
		x.remove(id)
	}
	if d == nil || !x.accepts(d.Head) {
		return
	}
	id := x.newRow()
	x.ids[key] = id
	x.rows[id] = row{key: key, seq: d.Head.Version.Seq, checksum: d.Head.Checksum, expiry: d.Head.Expiry, seen: x.round}
	if d.FieldExpiry != 0 {
		x.fieldExpiry[id] = d.FieldExpiry
	}
	for _, c := range x.columns {
		if err := x.fill(c, id, d); err != nil {
			x.failures[id] = fmt.Sprintf("%s: %v", c.name, err)
			return
		}
	}
	x.live.Add(id)
}

func (x *index) newRow() (id uint32) {
	if n := len(x.free); n > 0 {
		id, x.free = x.free[n-1], x.free[:n-1]
		return id
	}
	for _, c := range x.columns {
		switch c.kind {
		case tagKind:
			c.texts, c.first = append(c.texts, ""), append(c.first, 0)
		case textKind:
			c.texts, c.tokens = append(c.texts, ""), append(c.tokens, nil)
		case numericKind:
			c.numbers = append(c.numbers, math.NaN())
		case vectorKind:
			c.vectors = append(c.vectors, nil)
		}
	}
	x.rows = append(x.rows, row{})
	return uint32(len(x.rows) - 1)
}

func (x *index) remove(id uint32) {
	for _, c := range x.columns {
		if !c.present.CheckedRemove(id) {
			continue
		}
		for _, t := range c.termsOf(id) {
			if t != valueBreak {
				c.dictionary.remove(t, id)
			}
		}
		delete(c.rest, id)
		delete(c.further, id)
		switch c.kind {
		case tagKind:
			c.texts[id], c.first[id] = "", 0
		case textKind:
			c.texts[id], c.tokens[id] = "", nil
		case numericKind:
			c.numbers[id] = math.NaN()
		case vectorKind:
			c.vectors[id] = nil
		}
	}
	x.live.Remove(id)
	delete(x.ids, x.rows[id].key)
	delete(x.failures, id)
	delete(x.fieldExpiry, id)
	x.words -= int(x.rows[id].words)
	x.rows[id], x.free = row{}, append(x.free, id)
}

func (c *column) termsOf(id uint32) []uint32 {
	switch {
	case c.kind == textKind:
		return c.tokens[id]
	case c.kind == tagKind && c.first[id] != 0:
		return append(c.rest[id], c.first[id]-1)
	}
	return nil
}

// fill stores a document's values of one field.
func (x *index) fill(c *column, id uint32, d *command.Document) error {
	if !x.json {
		for name, value := range d.Fields() {
			if string(name) == c.source {
				return x.addValue(c, id, value)
			}
		}
		return nil
	}
	doc := jsondoc.Open(d.Content, new(jsondoc.Meter))
	for n := range doc.Select(c.path) {
		if err := x.addNode(c, id, &doc, n); err != nil {
			return err
		}
	}
	return doc.Err()
}

func (x *index) addNode(c *column, id uint32, doc *jsondoc.Doc, n jsondoc.Node) error {
	switch kind := doc.Kind(n); {
	case kind == jsondoc.Null:
	case kind == jsondoc.Array && c.kind == vectorKind && doc.Text[n.At+1] != '[':
		return c.addArray(id, doc, n)
	case kind == jsondoc.Array:
		c.present.Add(id)
		for element := range doc.Children(n) {
			if err := x.addNode(c, id, doc, element); err != nil {
				return err
			}
		}
	case kind == jsondoc.Number && c.kind == numericKind, kind == jsondoc.Boolean && c.kind == tagKind:
		return x.addValue(c, id, doc.Value(n))
	case kind == jsondoc.String && c.kind != numericKind && c.kind != vectorKind:
		return x.addValue(c, id, doc.Unquote(doc.Value(n)))
	default:
		return fmt.Errorf("a JSON %v can't be indexed as %s", kind, c.kind)
	}
	return nil
}

func (c *column) addArray(id uint32, doc *jsondoc.Doc, array jsondoc.Node) error {
	v := make([]float32, 0, c.dimension)
	for element := range doc.Children(array) {
		f, err := strconv.ParseFloat(string(doc.Value(element)), 32)
		if err != nil {
			return err
		}
		v = append(v, float32(f))
	}
	if len(v) != c.dimension {
		return fmt.Errorf("the vector has %d elements instead of %d", len(v), c.dimension)
	}
	c.present.Add(id)
	c.addVector(id, c.prepareVector(v))
	return nil
}

func (c *column) addVector(id uint32, v []float32) {
	if c.vectors[id] != nil {
		v = append(c.vectors[id], v...)
	}
	c.vectors[id] = v
}

func (x *index) addValue(c *column, id uint32, value []byte) error {
	switch c.present.Add(id); c.kind {
	case vectorKind:
		v, err := c.decodeVector(value)
		c.addVector(id, v)
		return err
	case numericKind:
		f, err := strconv.ParseFloat(string(value), 64)
		if err != nil || math.IsNaN(f) {
			return fmt.Errorf("Invalid numeric value: '%.40s'", value)
		}
		if math.IsNaN(c.numbers[id]) {
			c.numbers[id] = f
		} else {
			c.further[id] = append(c.further[id], f)
		}
	case geoKind:
		var longitude, latitude float64
		if _, err := fmt.Sscan(strings.Replace(string(value), ",", " ", 1), &longitude, &latitude); err != nil {
			return fmt.Errorf("Invalid geo string: '%.40s'", value)
		}
		c.further[id] = append(c.further[id], longitude, latitude)
	case tagKind:
		c.addTags(id, string(value))
	case textKind:
		x.addText(c, id, string(value))
	}
	return nil
}

func (c *column) addTags(id uint32, value string) {
	tags := []string{value}
	if c.separator != "" {
		tags = strings.Split(value, c.separator)
	}
	for _, tag := range tags {
		if tag = c.normalizeTag(tag); tag == "" && !c.has("INDEXEMPTY") {
			continue
		}
		if t := c.add(tag, id); c.first[id] != 0 {
			c.rest[id] = append(c.rest[id], t)
		} else if c.first[id], c.texts[id] = t+1, value; value == tag {
			c.texts[id] = c.terms[t].text // one copy for all rows
		}
	}
}

func (x *index) addText(c *column, id uint32, text string) {
	if len(c.tokens[id]) > 0 {
		c.tokens[id] = append(c.tokens[id], valueBreak)
	} else {
		c.texts[id] = strings.Clone(text[:min(len(text), sortedTextBytes)])
	}
	list := splitWords(text, x.stopwords)
	if text == "" && c.has("INDEXEMPTY") {
		list = []string{""}
	}
	for _, word := range list {
		c.tokens[id] = append(c.tokens[id], c.add(word, id))
	}
	x.rows[id].words, x.words = x.rows[id].words+uint32(len(list)), x.words+len(list)
}

// purge removes the rows that have expired. Queries do not depend on it.
func (x *index) purge(now int64) {
	for id := range x.rows {
		if at := x.rows[id].expiry; at != 0 && at <= now {
			x.remove(uint32(id))
		}
	}
}
