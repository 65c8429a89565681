package engine

import (
	"math"
	"slices"
	"strings"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/agnivade/levenshtein"

	"github.com/distributedstorage/ds/internal/command/geo"
	"github.com/distributedstorage/ds/internal/command/spec"
)

var infinity = math.Inf(1)

// evaluation is one run of a query on the rows.
type evaluation struct {
	*index
	verbatim  bool
	scored    []scoredWord
	distances map[string]map[uint32]float64 // by alias
}

// scoredWord is a word of the query in one field, with all its forms.
type scoredWord struct {
	*column
	ids    []uint32
	weight float64
}

// match returns the rows among within that match. It does not modify within, but may return it.
func (e *evaluation) match(n *node, within *roaring.Bitmap, weight float64) *roaring.Bitmap {
	found := roaring.New()
	if n == nil {
		return found
	}
	switch weight *= n.weight; n.kind {
	case allNode:
		return within
	case optionalNode:
		e.match(n.children[0], within, weight)
		return within
	case andNode:
		for _, child := range n.children {
			within = e.match(child, within, weight)
		}
		return within
	case orNode:
		for _, child := range n.children {
			found.Or(e.match(child, within, weight))
		}
		return found
	case notNode:
		return roaring.AndNot(within, e.match(n.children[0], within, 0))
	}
	for _, c := range n.columns {
		if !c.has("NOINDEX") {
			found.Or(e.matchColumn(n, c, within, weight))
		}
	}
	return found
}

func (e *evaluation) matchColumn(n *node, c *column, within *roaring.Bitmap, weight float64) *roaring.Bitmap {
	switch n.kind {
	case missingNode:
		return roaring.AndNot(within, c.present)
	case tagNode:
		var ids []uint32
		for _, p := range n.patterns {
			ids = append(ids, e.expand(c, p)...)
		}
		return c.dictionary.rows(ids, within)
	case rangeNode:
		return filter(within, func(id uint32) bool {
			return n.includes(c.numbers[id]) || len(c.further) > 0 && slices.ContainsFunc(c.further[id], n.includes)
		})
	case geoNode:
		return filter(within, func(id uint32) bool {
			for at := range slices.Chunk(c.further[id], 2) {
				if geo.Distance(n.center, geo.Point{Longitude: at[0], Latitude: at[1]}) <= n.high.value {
					return true
				}
			}
			return false
		})
	case vectorNode:
		distances, scratch := map[uint32]float64{}, make([]float32, len(n.vector))
		e.distances[n.alias] = distances
		return filter(within, func(id uint32) bool {
			d := c.distance(c.vectors[id], n.vector, scratch)
			if d <= n.high.value {
				distances[id] = d
			}
			return d <= n.high.value
		})
	}
	var phrase []uint32
	for _, p := range n.patterns {
		ids := e.expand(c, p)
		if within, phrase = c.dictionary.rows(ids, within), append(phrase, ids...); weight > 0 {
			e.scored = append(e.scored, scoredWord{c, ids, weight * c.weight})
		}
	}
	if len(n.patterns) == 1 {
		return within
	}
	return filter(within, func(id uint32) bool {
		for rest := c.tokens[id]; len(rest) >= len(phrase); rest = rest[1:] {
			if slices.Equal(rest[:len(phrase)], phrase) {
				return true
			}
		}
		return false
	})
}

func (n *node) includes(f float64) bool {
	return (f > n.low.value || f == n.low.value && !n.low.open) && (f < n.high.value || f == n.high.value && !n.high.open)
}

func filter(within *roaring.Bitmap, keep func(uint32) bool) *roaring.Bitmap {
	found := roaring.New()
	within.Iterate(func(id uint32) bool {
		if keep(id) {
			found.Add(id)
		}
		return true
	})
	return found
}

// expand returns all terms that a pattern selects. There is no limit, which would drop results silently.
func (e *evaluation) expand(c *column, p pattern) (ids []uint32) {
	if !p.prefix && !p.suffix && !p.glob && p.edits == 0 {
		if c.stems != nil && !p.unstemmed && !e.verbatim {
			return c.stems[stem(p.text)]
		} else if id, known := c.ids[p.text]; known {
			return []uint32{id}
		}
		return nil
	}
	for id := range c.terms {
		if text := c.terms[id].text; text != "" && p.matches(text) {
			ids = append(ids, uint32(id))
		}
	}
	return ids
}

func (p *pattern) matches(text string) bool {
	switch {
	case p.glob:
		matches, _ := spec.Match([]byte(strings.ReplaceAll(p.text, "[", `\[`)), []byte(text))
		return matches
	case p.edits > 0:
		return max(len(text)-len(p.text), len(p.text)-len(text)) <= 4*p.edits && levenshtein.ComputeDistance(p.text, text) <= p.edits
	case p.prefix && p.suffix:
		return strings.Contains(text, p.text)
	case p.prefix:
		return strings.HasPrefix(text, p.text)
	}
	return strings.HasSuffix(text, p.text)
}

// addScores adds BM25, with Redis' parameters, to the hits.
func (e *evaluation) addScores(hits []hit) {
	const k1, b = 1.2, 0.75
	documents := float64(e.live.GetCardinality())
	for _, w := range e.scored {
		rarity := map[uint32]float64{}
		for _, id := range w.ids {
			with := float64(w.terms[id].count())
			rarity[id] = math.Log(1 + (documents-with+0.5)/(with+0.5))
		}
		for i := range hits {
			var frequency, idf float64
			for _, t := range w.tokens[hits[i].id] {
				if len(w.ids) > 8 && rarity[t] > 0 || len(w.ids) <= 8 && slices.Contains(w.ids, t) {
					frequency, idf = frequency+1, max(idf, rarity[t])
				}
			}
			length := float64(e.rows[hits[i].id].words) * documents / float64(max(e.words, 1))
			hits[i].score += w.weight * idf * frequency * (k1 + 1) / (frequency + k1*(1-b+b*length))
		}
	}
}
