package engine

import (
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// Redis' parameters of BM25.
const saturation, lengthEffect = 1.2, 0.75

// scorer computes Redis' BM25STD. The weight of a field multiplies its words, both in a frequency and in the length
// of a document. All forms or expansions of a word count as one term. Conditions other than words add nothing.
type scorer struct {
	*evaluation
	texts         []*field
	documents     float64
	averageLength float64

	rows   []uint32  // in ascending order
	scores []float64 // of those rows
}

// score computes the scores of some rows that match n. It returns nil if the search must stop.
func (e *evaluation) score(n *node, rows *roaring.Bitmap) *scorer {
	const rowBytes = 4 + 8 // in rows and scores
	if !e.hold(rowBytes * int(rows.GetCardinality())) {
		return nil
	}
	s := &scorer{
		evaluation: e,
		texts:      e.index.definition.searchableTexts(),
		documents:  float64(e.live.GetCardinality()),
		rows:       rows.ToArray(),
	}
	s.scores = make([]float64, len(s.rows))
	expired := roaring.AndNot(e.index.indexed, e.live)
	for _, f := range s.texts {
		c := e.text(f)
		words := c.words
		e.visit(expired, func(row uint32) { words -= int(elementOrZero(c.lengths, row)) })
		s.averageLength += f.weight * float64(words) / s.documents
	}
	s.addNode(n, rows, e.index.definition.score)
	return s
}

// get returns the score of a row. s is nil if no score was computed.
func (s *scorer) get(row uint32) float64 {
	if s == nil {
		return 0
	}
	at, _ := slices.BinarySearch(s.rows, row)
	return s.scores[at]
}

// addNode adds the words below n to rows that match it. A word counts only if its alternative matches as a whole.
func (s *scorer) addNode(n *node, rows *roaring.Bitmap, weight float64) {
	if n.kind == notNode || rows.IsEmpty() || !s.spend(termCost) {
		return
	}
	weight = min(weight*n.weight, math.MaxFloat32)
	if n.kind == wordNode {
		s.addWord(n, rows, weight)
	}
	for _, child := range n.children {
		switch {
		case n.kind == andNode || n.kind == phraseNode:
			s.addNode(child, rows, weight)
		case child.hasWords():
			s.addAlternative(child, rows, weight)
		}
	}
}

func (s *scorer) addAlternative(n *node, rows *roaring.Bitmap, weight float64) {
	defer s.releaseTo(s.held)
	matching := s.match(n, rows)
	s.hold(int(matching.GetSizeInBytes()))
	s.addNode(n, matching, weight)
}

func (s *scorer) addWord(n *node, rows *roaring.Bitmap, weight float64) {
	defer s.releaseTo(s.held)
	terms := make([][]uint32, len(n.fields))
	with := roaring.New()
	for i, f := range n.fields {
		terms[i] = s.expand(n, f)
		s.hold(sliceBytes(terms[i]))
		s.dictionary(f).collectRows(with, terms[i], s.live, &s.budget)
	}
	count := float64(with.GetCardinality())
	rarity := math.Log(1 + (s.documents-count+0.5)/(count+0.5))
	s.visit(rows, func(row uint32) {
		var frequency float64
		for i, f := range n.fields {
			frequency += f.weight * float64(s.countTokens(s.text(f).tokens.get(row), terms[i]))
		}
		if frequency > 0 {
			damping := saturation * (1 - lengthEffect + lengthEffect*s.length(row)/s.averageLength)
			at, _ := slices.BinarySearch(s.rows, row)
			s.scores[at] += weight * rarity * frequency * (saturation + 1) / (frequency + damping)
		}
	})
}

// countTokens returns the number of tokens that are among terms.
func (s *scorer) countTokens(tokens, terms []uint32) (count int) {
	s.spend(rowCost + 2*len(tokens))
	if len(terms) == 0 {
		return 0
	}
	first, last := terms[0], terms[len(terms)-1]
	for _, term := range tokens {
		if term-first > last-first { // outside of the range, in one comparison
			continue
		}
		if _, found := slices.BinarySearch(terms, term); found {
			count++
		}
	}
	return count
}

func (s *scorer) length(row uint32) (length float64) {
	s.spend(rowCost * len(s.texts))
	for _, f := range s.texts {
		length += f.weight * float64(elementOrZero(s.text(f).lengths, row))
	}
	return length
}
