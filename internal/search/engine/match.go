package engine

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/distributedstorage/ds/internal/command/geo"
)

// evaluation is one run of a query. It holds everything that the run modifies.
type evaluation struct {
	budget
	index   *Index
	live    *roaring.Bitmap // the indexed rows that have not expired
	scratch []float32
	touched float32 // keeps the compiler from removing the reads of vectorColumn.touch
}

func (e *evaluation) text(f *field) *textColumn { return e.index.columns[f.position].(*textColumn) }

func (e *evaluation) dictionary(f *field) *dictionary {
	if f.kind == tagField {
		return &e.index.columns[f.position].(*tagColumn).dictionary
	}
	return &e.text(f).dictionary
}

// match returns the rows among within that match. It does not modify within, but may return it.
func (e *evaluation) match(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	if within.IsEmpty() || n.isUnindexed() || !e.spend(bitmapCost) {
		return roaring.New()
	}
	switch n.kind {
	case andNode:
		return e.keepClose(n, e.matchAll(n.children, within))
	case orNode:
		found := roaring.New()
		for _, child := range n.children {
			found.Or(e.matchWhileHolding(found, child, within))
		}
		return found
	case notNode:
		return roaring.AndNot(within, e.match(n.children[0], within))
	case missingNode:
		return roaring.AndNot(within, e.index.present[n.fields[0].position])
	case tagNode, wordNode:
		return e.matchTerms(n, within)
	case phraseNode:
		return e.matchPhrase(n, e.matchAll(n.children, within))
	case rangeNode:
		return e.matchRange(n, within)
	case geoNode:
		return e.matchCircle(n, within)
	case vectorNode:
		return e.matchRadius(n.vector, within)
	}
	return within
}

// matchAll evaluates an intersection. It begins with the nodes that leave the fewest rows for the others.
func (e *evaluation) matchAll(nodes []*node, within *roaring.Bitmap) *roaring.Bitmap {
	type step struct {
		node *node
		rows int
	}
	steps := make([]step, len(nodes))
	for i, n := range nodes {
		steps[i] = step{n, e.estimate(n)}
	}
	slices.SortFunc(steps, func(a, b step) int {
		return cmp.Or(cmp.Compare(a.rows, b.rows), cmp.Compare(a.node.kind, b.node.kind))
	})
	found := within
	for _, s := range steps {
		if found == within {
			found = e.match(s.node, within)
		} else {
			found = e.matchWhileHolding(found, s.node, found)
		}
	}
	return found
}

// matchWhileHolding is match for a caller that keeps a set of its own meanwhile. Each level of nesting may do so.
func (e *evaluation) matchWhileHolding(own *roaring.Bitmap, n *node, within *roaring.Bitmap) *roaring.Bitmap {
	defer e.releaseTo(e.held)
	e.hold(int(own.GetSizeInBytes()))
	return e.match(n, within)
}

// estimate returns an upper bound of the rows that match, as far as it is known without a scan.
func (e *evaluation) estimate(n *node) (rows int) {
	unknown := len(e.index.marks)
	if !e.spend(termCost) {
		return unknown
	}
	switch n.kind {
	case andNode, phraseNode:
		rows = unknown
		for _, child := range n.children {
			rows = min(rows, e.estimate(child))
		}
	case orNode:
		for _, child := range n.children {
			rows += e.estimate(child)
		}
	case tagNode, wordNode:
		if slices.ContainsFunc(n.patterns, func(p pattern) bool { return p.kind != exactPattern }) {
			return unknown
		}
		for _, f := range n.fields {
			for _, term := range e.expand(n, f) {
				rows += int(e.dictionary(f).postings[term].count)
			}
		}
	default:
		return unknown
	}
	return min(rows, unknown)
}

// expand returns the terms of one field that a word or a list of tags selects, in ascending order. A caller that
// keeps them during another expansion must hold their memory.
func (e *evaluation) expand(n *node, f *field) (terms []uint32) {
	defer e.releaseTo(e.held)
	for i := range n.patterns {
		before := sliceBytes(terms)
		terms = append(terms, n.patterns[i].expand(e.dictionary(f), &e.budget)...)
		if !e.hold(sliceBytes(terms) - before) {
			return nil
		}
		if len(terms) > 2*len(e.dictionary(f).postings) { // many patterns may select the same terms
			terms = sortDistinct(terms)
		}
	}
	return sortDistinct(terms)
}

func sortDistinct(terms []uint32) []uint32 {
	slices.Sort(terms)
	return slices.Compact(terms)
}

func (e *evaluation) matchTerms(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	found := roaring.New()
	for _, f := range n.fields {
		e.dictionary(f).collectRows(found, e.expand(n, f), within, &e.budget)
	}
	return found
}

// matchPhrase returns the candidates that have the words of a phrase one after the other, in one value of one field.
func (e *evaluation) matchPhrase(n *node, candidates *roaring.Bitmap) *roaring.Bitmap {
	found := roaring.New()
	for _, f := range n.fields {
		found.Or(e.matchPhraseInField(n, f, candidates))
		if e.err != nil {
			break
		}
	}
	return found
}

func (e *evaluation) matchPhraseInField(n *node, f *field, candidates *roaring.Bitmap) *roaring.Bitmap {
	defer e.releaseTo(e.held)
	var phrase [][]uint32
	for _, word := range n.children {
		terms := e.expand(word, f)
		e.hold(sliceBytes(terms))
		if len(terms) == 0 || e.err != nil {
			return roaring.New()
		}
		phrase = append(phrase, terms)
	}
	tokens := &e.text(f).tokens
	return e.filter(candidates, func(row uint32) bool { return e.hasSequence(tokens.get(row), phrase) })
}

// hasSequence reports whether the tokens contain a phrase, which has the terms of each word in ascending order.
func (e *evaluation) hasSequence(tokens []uint32, phrase [][]uint32) bool {
	e.spend(len(tokens))
	lowest, highest := phrase[0][0], phrase[0][len(phrase[0])-1]
	for ; len(tokens) >= len(phrase) && e.err == nil; tokens = tokens[1:] {
		if tokens[0] < lowest || tokens[0] > highest {
			continue
		}
		e.spend(len(phrase))
		if slices.EqualFunc(phrase, tokens[:len(phrase)], containsTerm) {
			return true
		}
	}
	return false
}

func containsTerm(terms []uint32, term uint32) bool {
	_, found := slices.BinarySearch(terms, term)
	return found
}

func (e *evaluation) matchRange(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	c := e.index.columns[n.fields[0].position].(*numericColumn)
	return e.filter(within, func(row uint32) bool {
		if n.interval.contains(c.first(row)) {
			return true
		}
		further := c.further.get(row)
		return len(further) > 0 && e.spend(len(further)) && slices.ContainsFunc(further, n.interval.contains)
	})
}

func (e *evaluation) matchCircle(n *node, within *roaring.Bitmap) *roaring.Bitmap {
	const distanceCost = 80
	c := e.index.columns[n.fields[0].position].(*geoColumn)
	return e.filter(within, func(row uint32) bool {
		for points := c.points.get(row); len(points) > 0 && e.spend(distanceCost); points = points[2:] {
			if geo.Distance(n.circle.center, geo.Point{Longitude: points[0], Latitude: points[1]}) <= n.circle.meters {
				return true
			}
		}
		return false
	})
}

// distance returns the distance of a row, or NaN if the row has no vector within the clause's radius.
func (e *evaluation) distance(c *vectorClause, row uint32) float64 {
	vectors := e.index.columns[c.field.position].(*vectorColumn).get(row)
	if len(vectors) == 0 || !e.spend(len(vectors)/4) {
		return math.NaN()
	}
	if len(e.scratch) != len(c.target) {
		e.scratch = make([]float32, len(c.target))
	}
	if d := c.field.space.distance(vectors, c.target, e.scratch); d <= c.radius {
		return d
	}
	return math.NaN()
}

// visit passes the rows of a set to use in ascending order, until the search must stop.
func (e *evaluation) visit(rows *roaring.Bitmap, use func(row uint32)) {
	rows.Iterate(func(row uint32) bool {
		use(row)
		return e.spend(rowCost)
	})
}

func (e *evaluation) filter(within *roaring.Bitmap, keep func(row uint32) bool) *roaring.Bitmap {
	const batchRows = 1024
	found := roaring.New()
	var batch []uint32
	e.visit(within, func(row uint32) {
		if keep(row) {
			batch = append(batch, row)
		}
		if len(batch) == batchRows {
			found.AddMany(batch)
			batch = batch[:0]
		}
	})
	found.AddMany(batch)
	return found
}
