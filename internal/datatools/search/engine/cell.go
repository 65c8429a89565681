package engine

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/geo"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// cell carries the values of one field of one row: from a document or a saved index to a column, and back. A field of
// a hash has one value. A JSON path can have any number, and null or an empty array are present without one.
type cell struct {
	present bool
	texts   [][]byte  // of a tag or text field, as the document has them
	numbers []float64 // of a numeric field; for a geo field, pairs of a longitude and a latitude
	vectors []float32 // one after the other
}

func (c *cell) reset() {
	*c = cell{texts: recycle(c.texts), numbers: recycle(c.numbers), vectors: recycle(c.vectors)}
}

func (c *cell) size() int {
	n := 8*len(c.numbers) + 4*len(c.vectors)
	for _, text := range c.texts {
		n += len(text) + 1
	}
	return n
}

// extract fills one cell for each field from a document. The cells alias its content.
func (d *Definition) extract(cells []cell, document *command.Document) error {
	size := 0
	check := func(f *field, err error) error {
		size += cells[f.position].size()
		if err != nil {
			return errorf("%v (field `%s`)", err, f.name)
		}
		if size > maxRowBytes {
			return errorf("the indexed values of a document are limited to %d bytes", maxRowBytes)
		}
		return nil
	}
	if d.json {
		for _, f := range d.fields {
			err := cells[f.position].addMatches(f, document.Content)
			if err = check(f, err); err != nil {
				return err
			}
		}
		return nil
	}
	for name, value := range document.Fields() {
		for _, f := range d.bySource[string(name)] {
			err := cells[f.position].addValue(f, value)
			if err = check(f, err); err != nil {
				return err
			}
		}
	}
	return nil
}

// addValue adds a value in the form that a hash has.
func (c *cell) addValue(f *field, value []byte) (err error) {
	c.present = true
	switch f.kind {
	case tagField, textField:
		c.texts = append(c.texts, value)
	case numericField:
		number, ok := parseNumber(string(value))
		if !ok {
			return errorf("Invalid numeric value: '%s'", string(value))
		}
		c.numbers = append(c.numbers, number)
	case geoField:
		point, ok := parsePoint(string(value))
		if !ok {
			return errorf("Invalid geo string: '%s'", string(value))
		}
		c.numbers = append(c.numbers, point.Longitude, point.Latitude)
	case vectorField:
		c.vectors, err = f.space.appendBlob(c.vectors, value)
	}
	return err
}

func parsePoint(s string) (p geo.Point, ok bool) {
	at := strings.IndexAny(s, ", ")
	if at < 0 {
		return p, false
	}
	longitude, okLongitude := parseNumber(s[:at])
	latitude, okLatitude := parseNumber(strings.Trim(s[at+1:], blanks))
	p = geo.Point{Longitude: longitude, Latitude: latitude}
	return p, okLongitude && okLatitude && p.Valid()
}

// addMatches adds what the path of a field selects in a JSON text.
func (c *cell) addMatches(f *field, text []byte) error {
	doc := jsondoc.Open(text, new(jsondoc.Meter))
	for n := range doc.Select(f.path) {
		if err := c.addNode(f, &doc, n); err != nil {
			return err
		}
	}
	return doc.Err()
}

func (c *cell) addNode(f *field, doc *jsondoc.Doc, n jsondoc.Node) error {
	c.present = true
	kind := doc.Kind(n)
	switch {
	case kind == jsondoc.Null:
		return nil
	case kind == jsondoc.Array && f.kind == vectorField && beginsWithNumber(doc, n):
		return c.addVector(&f.space, doc, n)
	case kind == jsondoc.Array:
		for child := range doc.Children(n) {
			if err := c.addNode(f, doc, child); err != nil {
				return err
			}
		}
		return nil
	case kind == jsondoc.Number && f.kind == numericField, kind == jsondoc.Boolean && f.kind == tagField:
		return c.addValue(f, doc.Value(n))
	case kind == jsondoc.String && f.kind != numericField && f.kind != vectorField:
		return c.addValue(f, doc.Unquote(doc.Value(n)))
	}
	return errorf("Invalid JSON type: %v can not represent a %v field", kind, f.kind)
}

func beginsWithNumber(doc *jsondoc.Doc, array jsondoc.Node) bool {
	return doc.HasChildren(array) && doc.Kind(doc.Element(array, 0)) == jsondoc.Number
}

func (c *cell) addVector(space *vectorSpace, doc *jsondoc.Doc, array jsondoc.Node) error {
	start := len(c.vectors)
	for child := range doc.Children(array) {
		if kind := doc.Kind(child); kind != jsondoc.Number {
			return errorf("Invalid vector element of type %v", kind)
		}
		number, _ := parseNumber(string(doc.Value(child)))
		c.vectors = append(c.vectors, float32(number))
	}
	if length := len(c.vectors) - start; length != space.dimension {
		return errorf("Invalid vector length. Expected %d, got %d", space.dimension, length)
	}
	return space.normalize(c.vectors[start:])
}
