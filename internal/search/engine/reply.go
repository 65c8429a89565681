package engine

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
)

// Output collects a reply in parts. It must copy them.
type Output interface {
	Write(part []byte) (int, error)
}

// NeedsDocuments reports whether the reply shows anything that only the documents have.
func (r *Result) NeedsDocuments() bool {
	q := r.query
	readsDocument := func(out output) bool { return out.yield == fromDocument }
	return !q.noContent && (q.allHashFields || slices.ContainsFunc(q.outputs, readsDocument))
}

// WriteReply writes the reply of FT.SEARCH to out. If NeedsDocuments is true, it calls writeContent for each hit, which
// must write the result of a Renderer to out. maxHitBytes limits the hits that WriteReply renders itself.
func (r *Result) WriteReply(out Output, resp3 bool, maxHitBytes int, writeContent func(hit int) error) error {
	w := replyWriter{writer: writer{resp3: resp3}, query: r.query, out: out}
	if !r.NeedsDocuments() {
		renderer := r.NewRenderer(resp3, maxHitBytes, nil)
		writeContent = func(hit int) error { return w.renderContent(renderer, hit) }
	}
	w.begin(r)
	for i := range r.Hits {
		w.beginHit(&r.Hits[i])
		if err := w.flush(); err != nil {
			return err
		}
		if err := writeContent(i); err != nil {
			return err
		}
		w.endHit()
	}
	w.end(r)
	return w.flush()
}

type replyWriter struct {
	writer
	query *Query
	out   Output
}

func (w *replyWriter) flush() error {
	_, err := w.out.Write(w.b)
	w.b = w.b[:0]
	return err
}

// renderContent appends the fields of a hit that needs no document.
func (w *replyWriter) renderContent(renderer *Renderer, hit int) error {
	if w.query.noContent {
		return nil
	}
	content, err := renderer.Render(hit, nil)
	w.b = append(w.b, content...)
	return err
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
	w.beginMap(len(r.Hits))
}

// beginMap writes what precedes the results in RESP3.
func (w *replyWriter) beginMap(results int) {
	w.pairs(5)
	w.status("attributes")
	w.array(0)
	w.status("format")
	w.status("STRING")
	w.status("results")
	w.array(results)
}

func (w *replyWriter) end(r *Result) {
	if w.resp3 {
		w.status("total_results")
		w.integer(r.Total)
		w.status("warning")
		w.array(0)
	}
}

func (w *replyWriter) beginHit(h *Hit) {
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
	}
}

func (w *replyWriter) endHit() {
	if w.resp3 {
		w.status("values")
		w.array(0)
	}
}
