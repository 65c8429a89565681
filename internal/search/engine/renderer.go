package engine

import (
	"math"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// Renderer encodes the fields that the hits of a result show. So the caller need not keep a document of which the
// query returns only a part.
type Renderer struct {
	budget
	query    *Query
	hits     []Hit
	paths    []jsondoc.Path // for each output
	maxBytes int
	content  writer // of the current hit
	fields   int    // in content
	work     int64  // scanned bytes, towards maxReturnWork
}

// pathHost counts the work of a JSON path, which can scan its document many times.
type pathHost struct {
	renderer *Renderer
	meter    jsondoc.Meter
}

// Charge implements jsondoc.Host. It can't return an error, so it ends the path by a reservation that is refused.
func (h *pathHost) Charge(bytes int) {
	if !h.renderer.charge(bytes) {
		h.meter.Reserve(0)
	}
}

// Reserve implements jsondoc.Host.
func (h *pathHost) Reserve(int) bool { return h.renderer.err == nil }

// NewRenderer returns a Renderer for a protocol. It fails with ErrReplyTooLarge if one hit exceeds maxBytes.
// It calls stop as Search does.
func (r *Result) NewRenderer(resp3 bool, maxBytes int, stop func() error) *Renderer {
	q := r.query
	w := &Renderer{budget: budget{stop: stop}, query: q, hits: r.Hits, maxBytes: maxBytes, content: writer{resp3: resp3}}
	w.paths = make([]jsondoc.Path, len(q.outputs))
	for i, out := range q.outputs {
		if q.definition.json && out.yield == fromDocument {
			w.paths[i], _ = jsondoc.ParsePath([]byte(out.source), new(jsondoc.Meter)) // it was checked before
		}
	}
	return w
}

// charge accounts for scanned bytes, and reports whether the rendering may go on.
func (w *Renderer) charge(bytes int) bool {
	w.work += int64(bytes)
	if w.err == nil && w.work > maxReturnWork {
		w.err = ErrReplyTooLarge
	}
	return w.spend(bytes)
}

// checkRoom reports whether the hit has room for more bytes. Otherwise it fails.
func (w *Renderer) checkRoom(bytes int) bool {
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
	scanned := 0
	if d != nil {
		scanned = len(d.Content)
	}
	for i, out := range q.outputs {
		w.charge(rowCost + scanned)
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
			if !w.spend(rowCost*(1+len(q.outputs)) + len(value)) {
				break
			}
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
	if w.checkRoom(len(name) + len(value)) {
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
	host := &pathHost{renderer: w}
	host.meter.Host = host
	doc := jsondoc.Open(d.Content, &host.meter)
	if w.query.multiValued {
		w.addAllMatches(name, path, &doc)
	} else if n, found := doc.First(path); found && doc.Kind(n) != jsondoc.Null {
		w.addField([]byte(name), plainValue(&doc, n))
	}
	if err := doc.Err(); err != nil && w.err == nil {
		w.err = errorf("ERR RETURN %s: %v", name, err)
	}
}

func (w *Renderer) addAllMatches(name string, path jsondoc.Path, doc *jsondoc.Doc) {
	array := []byte{'['}
	for n := range doc.Select(path) {
		value := doc.Value(n)
		if !w.checkRoom(len(array) + len(value)) {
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
