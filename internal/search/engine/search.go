package engine

import (
	"slices"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// Result is one page of a search. It shares no memory with the index.
type Result struct {
	Total     int // of all pages
	Hits      []Hit
	Neighbors []string // the keys of the matches after the page, and then of those before it; see Query.WithMargin
	query     *Query
}

// Hit is a row that matches.
type Hit struct {
	Row
	Score     float64   // 0 unless the query asks for scores or is sorted by them
	distances []float64 // for each of Query.yields; NaN if the hit has none
	sortKey   string    // for WITHSORTKEYS; "" if the hit has none
}

// Memory returns the bytes that a hit holds outside of its struct.
func (h *Hit) Memory() int { return len(h.Key) + len(h.sortKey) + sliceBytes(h.distances) }

// Search evaluates a query as of now, in Unix milliseconds. It calls stop after about every 100 µs of work. It
// calls reserve with its total memory whenever that has grown, unless it is small. It returns their first error.
// Both may be nil.
func (x *Index) Search(q *Query, now int64, stop func() error, reserve func(bytes int64) error) (*Result, error) {
	if q.definition.fingerprint != x.definition.fingerprint {
		return nil, errorf("ERR the query was parsed for another definition of the index")
	}
	e := &evaluation{budget: budget{stop: stop, reserve: reserve}, index: x, live: x.withoutExpired(x.indexed, now)}
	rows := e.findMatches(q)
	result := &Result{Total: int(rows.GetCardinality()), query: q}
	if q.limit > 0 && q.offset < result.Total {
		result.Hits, result.Neighbors = e.selectPage(q, rows)
	}
	if e.err != nil {
		return nil, e.err
	}
	return result, nil
}

func (e *evaluation) findMatches(q *Query) *roaring.Bitmap {
	if q.filter == nil || q.nearest != nil && q.nearest.field.has(noIndex) {
		return roaring.New()
	}
	e.hold(q.filter.memory())
	rows := e.match(q.filter, e.restrictToKeys(q.inKeys))
	if q.nearest != nil {
		rows = e.keepNearest(q.nearest, rows)
	}
	return rows
}

// restrictToKeys returns the live rows among those of INKEYS, or all of them if keys is nil.
func (e *evaluation) restrictToKeys(keys []string) *roaring.Bitmap {
	if keys == nil {
		return e.live
	}
	rows := roaring.New()
	for _, key := range keys {
		if row, found := e.index.keys.find([]byte(key)); found && e.live.Contains(row) {
			rows.Add(row)
		}
		if !e.spend(10 * termCost) {
			break
		}
	}
	return rows
}

// keepNearest applies KNN to the rows that have passed the filter, so it finds as many as there are.
func (e *evaluation) keepNearest(c *vectorClause, rows *roaring.Bitmap) *roaring.Bitmap {
	defer e.releaseTo(e.held)
	nearest := roaring.New()
	for _, best := range e.selectNearest(c, rows) {
		if !best.missing {
			nearest.Add(best.row)
		}
	}
	return nearest
}

func (e *evaluation) selectPage(q *Query, rows *roaring.Bitmap) (hits []Hit, neighbors []string) {
	var scores *scorer
	var o order
	switch {
	case q.sortDistance != nil:
		o = e.byDistance(q.sortDistance)
	case q.sortField != nil:
		o = e.byField(q.sortField)
	default:
		if q.filter.hasWords() {
			scores = e.score(q.filter, rows)
		}
		o = byNumber(func(row uint32) float64 { return -scores.get(row) })
	}
	o.descending = q.descending
	end := min(q.offset+q.limit, int(rows.GetCardinality()))
	first := e.selectFirst(rows, end+q.margin, o)
	if e.err != nil {
		return nil, nil
	}
	neighbors = e.detachKeys(slices.Concat(first[end:], first[max(0, q.offset-q.margin):q.offset]))
	page := first[q.offset:end]
	if q.withScores && scores == nil {
		scores = e.score(q.filter, rowsOf(page))
	}
	return e.detach(q, page, scores), neighbors
}

func (e *evaluation) detachKeys(candidates []candidate) (keys []string) {
	for _, c := range candidates {
		key := e.index.key(c.row)
		if !e.hold(int(unsafe.Sizeof(key)) + len(key)) {
			return nil
		}
		keys = append(keys, key)
	}
	return keys
}

func rowsOf(page []candidate) *roaring.Bitmap {
	rows := roaring.New()
	for _, c := range page {
		rows.Add(c.row)
	}
	return rows
}

// detach copies what a reply needs out of the index.
func (e *evaluation) detach(q *Query, page []candidate, scores *scorer) []Hit {
	if !e.hold(len(page) * int(unsafe.Sizeof(Hit{}))) {
		return nil
	}
	hits := make([]Hit, 0, len(page))
	for _, c := range page {
		h := Hit{Row: e.index.describeRow(c.row), Score: scores.get(c.row)}
		for _, clause := range q.yields {
			h.distances = append(h.distances, e.distance(clause, c.row))
		}
		if q.withSortKeys {
			h.sortKey = q.formatSortKey(c)
		}
		hits = append(hits, h)
		e.hold(h.Memory())
		if !e.spend(10*rowCost + len(h.sortKey)) {
			return nil
		}
	}
	return hits
}

// formatSortKey returns the value by which a hit is sorted, with Redis' mark of its type.
func (q *Query) formatSortKey(c candidate) string {
	f := q.sortField
	switch {
	case c.missing || f == nil && q.sortDistance == nil:
		return ""
	case f == nil || f.kind == numericField:
		return "#" + formatNumber(c.number, 17)
	case f.has(sortable) && !f.has(unnormalized):
		return "$" + string(appendLower(nil, c.text))
	}
	return "$" + string(c.text)
}
