package engine

import (
	"slices"

	"github.com/distributedstorage/ds/internal/command"
)

// NeedsDocuments reports whether the reply shows anything that only the documents have.
func (r *Result) NeedsDocuments() bool {
	q := r.query
	readsDocument := func(out output) bool { return out.yield == fromDocument }
	return !q.noContent && (q.allHashFields || slices.ContainsFunc(q.outputs, readsDocument))
}

// AppendReply appends the reply of FT.SEARCH. If NeedsDocuments is true, contents must have the result of a Renderer
// for each hit. If the reply would exceed maxBytes, AppendReply returns b and ErrReplyTooLarge.
func (r *Result) AppendReply(b []byte, resp3 bool, contents [][]byte, maxBytes int) ([]byte, error) {
	given := r.NeedsDocuments()
	if given && (len(contents) != len(r.Hits) || slices.ContainsFunc(contents, func(c []byte) bool { return c == nil })) {
		return b, errorf("ERR a hit lacks its document")
	}
	w := replyWriter{writer: writer{b: b, resp3: resp3}, query: r.query}
	renderer := r.NewRenderer(resp3, maxBytes, nil)
	w.begin(r)
	for i := 0; i < len(r.Hits) && len(w.b)-len(b) <= maxBytes; i++ {
		var content []byte
		var err error
		if given {
			content = contents[i]
		} else if !r.query.noContent {
			content, err = renderer.Render(i, nil)
		}
		if err != nil {
			return b, err
		}
		w.appendHit(&r.Hits[i], content)
	}
	w.end(r)
	if len(w.b)-len(b) > maxBytes {
		return b, ErrReplyTooLarge
	}
	return w.b, nil
}

type replyWriter struct {
	writer
	query *Query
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
}

func (w *replyWriter) appendHit(h *Hit, content []byte) {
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
		w.b = append(w.b, content...)
	}
	if w.resp3 {
		w.status("values")
		w.array(0)
	}
}
