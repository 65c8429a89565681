package engine

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// Renderer encodes the fields that the hits of a result show. So the caller need not keep a document of which the
// query returns only a part.
type Renderer struct {
	query    *Query
	hits     []Hit
	paths    []jsondoc.Path // for each output
	maxBytes int
	content  writer // of the current hit
	fields   int    // in content
	work     workCount
	err      error
}

// workCount counts scanned bytes towards maxReturnWork. A JSON path can scan its document many times.
type workCount int64

// Charge implements jsondoc.Host.
func (c *workCount) Charge(bytes int) { *c += workCount(bytes) }

// Reserve implements jsondoc.Host.
func (c *workCount) Reserve(int) bool { return true }

// NewRenderer returns a Renderer for a protocol. It fails with ErrReplyTooLarge if one hit exceeds maxBytes.
func (r *Result) NewRenderer(resp3 bool, maxBytes int) *Renderer {
	q := r.query
	w := &Renderer{query: q, hits: r.Hits, maxBytes: maxBytes, content: writer{resp3: resp3}}
	w.paths = make([]jsondoc.Path, len(q.outputs))
	for i, out := range q.outputs {
		if q.definition.json && out.yield == fromDocument {
			w.paths[i], _ = jsondoc.ParsePath([]byte(out.source), new(jsondoc.Meter)) // it was checked before
		}
	}
	return w
}

// reserve reports whether the hit has room for more bytes. Otherwise it fails.
func (w *Renderer) reserve(bytes int) bool {
	if w.err == nil && len(w.content.b)+bytes > w.maxBytes {
		w.err = ErrReplyTooLarge
	}
	return w.err == nil
}

// Render returns the map of a hit's fields, without those that it lacks. d must have the hit's version. The result
// depends only on the query and on d, so it is valid for the same document in a later result.
func (w *Renderer) Render(hit int, d *command.Document) ([]byte, error) {
	const distanceDigits = 12 // as in Redis
	q, h := w.query, &w.hits[hit]
	if d != nil {
		w.work += workCount(len(d.Content)) * workCount(len(q.outputs))
	}
	if w.work > maxReturnWork {
		return nil, ErrReplyTooLarge
	}
	for i, out := range q.outputs {
		switch {
		case w.err != nil:
			return nil, w.err
		case out.yield == fromDocument && q.definition.json:
			w.addMatches(out.name, w.paths[i], d)
		case out.yield == fromDocument:
			w.addHashField(out, d)
		case !math.IsNaN(h.distances[out.yield]):
			w.addField([]byte(out.name), []byte(formatNumber(h.distances[out.yield], distanceDigits)))
		}
	}
	if q.allHashFields {
		for name, value := range d.Fields() {
			if !q.hasOutput(string(name)) {
				w.addField(name, value)
			}
		}
	}
	header := writer{resp3: w.content.resp3}
	header.pairs(w.fields)
	encoded := append(header.b, w.content.b...)
	w.content.b = w.content.b[:0]
	w.fields = 0
	return encoded, w.err
}

func (w *Renderer) addField(name, value []byte) {
	if w.reserve(len(name) + len(value)) {
		w.content.bytes(name)
		w.content.bytes(value)
		w.fields++
	}
}

func (w *Renderer) addHashField(out output, d *command.Document) {
	for name, value := range d.Fields() {
		if string(name) == out.source {
			w.addField([]byte(out.name), value)
			return
		}
	}
}

// addMatches adds the first match of a path as a plain value, or from dialect 3 on, all of them as a JSON array.
func (w *Renderer) addMatches(name string, path jsondoc.Path, d *command.Document) {
	doc := jsondoc.Open(d.Content, &jsondoc.Meter{Host: &w.work})
	if w.query.multiValued {
		w.addAllMatches(name, path, &doc)
	} else if n, found := doc.First(path); found && doc.Kind(n) != jsondoc.Null {
		w.addField([]byte(name), plainValue(&doc, n))
	}
	if err := doc.Err(); err != nil {
		w.err = errorf("ERR RETURN %s: %v", name, err)
	} else if w.work > maxReturnWork {
		w.err = ErrReplyTooLarge
	}
}

func (w *Renderer) addAllMatches(name string, path jsondoc.Path, doc *jsondoc.Doc) {
	array := []byte{'['}
	for n := range doc.Select(path) {
		value := doc.Value(n)
		if !w.reserve(len(array) + len(value)) {
			return
		}
		array = append(append(array, value...), ',')
	}
	if len(array) > 1 {
		array[len(array)-1] = ']'
		w.addField([]byte(name), array)
	}
}

// plainValue returns a string without its quotes, a boolean as 0 or 1, and anything else as JSON.
func plainValue(doc *jsondoc.Doc, n jsondoc.Node) []byte {
	value := doc.Value(n)
	switch {
	case doc.Kind(n) == jsondoc.String:
		return doc.Unquote(value)
	case string(value) == "true":
		return []byte("1")
	case string(value) == "false":
		return []byte("0")
	}
	return value
}
