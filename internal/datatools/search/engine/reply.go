package engine

import (
	"math"
	"slices"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/command/jsondoc"
)

// NeedsDocuments reports whether the reply shows anything that only the documents have.
func (r *Result) NeedsDocuments() bool {
	q := r.query
	readsDocument := func(out output) bool { return out.yield == fromDocument }
	return !q.noContent && (q.allHashFields || slices.ContainsFunc(q.outputs, readsDocument))
}

// AppendReply appends the reply of FT.SEARCH. If NeedsDocuments is true, documents must have one for each hit, in the
// hit's version. If the reply would exceed maxBytes, AppendReply returns b and ErrReplyTooLarge.
func (r *Result) AppendReply(b []byte, resp3 bool, documents []*command.Document, maxBytes int) ([]byte, error) {
	if !r.NeedsDocuments() {
		documents = nil
	} else if len(documents) != len(r.Hits) || slices.Contains(documents, nil) {
		return b, errorf("ERR a hit lacks its document")
	}
	var work int64
	for _, d := range documents {
		work += int64(len(d.Content)) * int64(len(r.query.outputs))
	}
	if work > maxReturnWork {
		return b, ErrReplyTooLarge
	}
	w := newReplyWriter(r.query, writer{b: b, resp3: resp3}, maxBytes)
	w.begin(r)
	for i := 0; i < len(r.Hits) && w.err == nil; i++ {
		w.appendHit(&r.Hits[i], elementOrZero(documents, uint32(i)))
	}
	w.end(r)
	if w.err != nil {
		return b, w.err
	}
	return w.b, nil
}

type replyWriter struct {
	writer
	query    *Query
	paths    []jsondoc.Path // for each output
	start    int            // of the reply in b
	maxBytes int
	content  writer // of the current hit
	fields   int    // in content
	err      error
}

func newReplyWriter(q *Query, out writer, maxBytes int) *replyWriter {
	w := &replyWriter{writer: out, query: q, start: len(out.b), maxBytes: maxBytes}
	w.paths = make([]jsondoc.Path, len(q.outputs))
	for i, out := range q.outputs {
		if q.definition.json && out.yield == fromDocument {
			w.paths[i], _ = jsondoc.ParsePath([]byte(out.source), new(jsondoc.Meter)) // it was checked before
		}
	}
	return w
}

// reserve reports whether the reply has room for more bytes. Otherwise the reply fails.
func (w *replyWriter) reserve(bytes int) bool {
	if w.err == nil && len(w.b)-w.start+len(w.content.b)+bytes > w.maxBytes {
		w.err = ErrReplyTooLarge
	}
	return w.err == nil
}

// countHitParts returns the number of values that each hit has in RESP2.
func (q *Query) countHitParts() int {
	return int(1 + command.BoolToInt(q.withScores) + command.BoolToInt(q.withSortKeys) + command.BoolToInt(!q.noContent))
}

func (w *replyWriter) begin(r *Result) {
	if !w.resp3 {
		w.array(1 + len(r.Hits)*w.query.countHitParts())
		w.integer(r.Total)
		return
	}
	w.pairs(5)
	w.status("attributes")
	w.array(0)
	w.status("format")
	w.status("STRING")
	w.status("results")
	w.array(len(r.Hits))
}

func (w *replyWriter) end(r *Result) {
	if w.resp3 {
		w.status("total_results")
		w.integer(r.Total)
		w.status("warning")
		w.array(0)
	}
	w.reserve(0)
}

func (w *replyWriter) appendHit(h *Hit, d *command.Document) {
	q := w.query
	if w.resp3 {
		w.pairs(q.countHitParts() + 1)
	}
	w.label("id")
	w.texts(h.Key)
	if q.withScores {
		w.label("score")
		w.double(h.Score)
	}
	if q.withSortKeys {
		w.label("sortkey")
		if h.sortKey == "" {
			w.null()
		} else {
			w.texts(h.sortKey)
		}
	}
	if !q.noContent {
		w.label("extra_attributes")
		w.appendContent(h, d)
	}
	if w.resp3 {
		w.status("values")
		w.array(0)
	}
	w.reserve(0)
}

// appendContent appends the map of a hit's fields. It omits those that the hit lacks.
func (w *replyWriter) appendContent(h *Hit, d *command.Document) {
	const distanceDigits = 12 // as in Redis
	q := w.query
	for i, out := range q.outputs {
		switch {
		case w.err != nil:
			return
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
	w.pairs(w.fields)
	w.b = append(w.b, w.content.b...)
	w.content.b = w.content.b[:0]
	w.fields = 0
}

func (w *replyWriter) addField(name, value []byte) {
	if w.reserve(len(name) + len(value)) {
		w.content.bytes(name)
		w.content.bytes(value)
		w.fields++
	}
}

func (w *replyWriter) addHashField(out output, d *command.Document) {
	for name, value := range d.Fields() {
		if string(name) == out.source {
			w.addField([]byte(out.name), value)
			return
		}
	}
}

// addMatches adds the first match of a path as a plain value, or from dialect 3 on, all of them as a JSON array.
func (w *replyWriter) addMatches(name string, path jsondoc.Path, d *command.Document) {
	doc := jsondoc.Open(d.Content, new(jsondoc.Meter))
	if w.query.multiValued {
		w.addAllMatches(name, path, &doc)
	} else if n, found := doc.First(path); found && doc.Kind(n) != jsondoc.Null {
		w.addField([]byte(name), plainValue(&doc, n))
	}
	if err := doc.Err(); err != nil {
		w.err = errorf("ERR RETURN %s: %v", name, err)
	}
}

func (w *replyWriter) addAllMatches(name string, path jsondoc.Path, doc *jsondoc.Doc) {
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
