package engine

import (
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
)

// proximity restricts where the words of an intersection may lie. The positions of a row run through all its text
// fields in the order of the schema, as in Redis.
type proximity struct {
	slop    int // the most other words between the first and the last
	inOrder bool
}

const (
	anySlop = math.MaxInt
	// valueGap is the distance between the elements of a JSON array, Redis' default for MULTI_TEXT_SLOP.
	valueGap = 100
)

var anyProximity = proximity{slop: anySlop}

// termSets holds terms in ascending order, by the position of their field.
type termSets map[int][]uint32

const termSetsBytes = 336 // of a small map

// keepClose returns the rows in which the operands of an intersection are close enough. An operand is wherever one of
// its words is. One that is nowhere, such as a tag, does not count.
func (e *evaluation) keepClose(n *node, rows *roaring.Bitmap) *roaring.Bitmap {
	if n.proximity == anyProximity {
		return rows
	}
	defer e.releaseTo(e.held)
	var operands []termSets
	for _, child := range n.children {
		sets := termSets{}
		e.collectWords(sets, child)
		if len(sets) > 0 {
			operands = append(operands, sets)
			e.hold(termSetsBytes)
		}
	}
	texts := e.index.definition.searchableTexts()
	return e.filter(rows, func(row uint32) bool {
		defer e.releaseTo(e.held)
		var places [][]int
		for _, sets := range operands {
			if positions := e.findPositions(sets, texts, row); len(positions) > 0 {
				places = append(places, positions)
				e.hold(sliceBytes(positions))
			}
		}
		return len(places) < 2 || n.proximity.allows(places, &e.budget)
	})
}

func (e *evaluation) collectWords(sets termSets, n *node) {
	if n.kind == notNode || !e.spend(termCost) {
		return
	}
	for _, child := range n.children {
		e.collectWords(sets, child)
	}
	if n.kind != wordNode {
		return
	}
	for _, f := range n.fields {
		if terms := e.expand(n, f); len(terms) > 0 {
			before := sliceBytes(sets[f.position])
			sets[f.position] = sortDistinct(append(sets[f.position], terms...))
			e.hold(sliceBytes(sets[f.position]) - before)
			e.spend(len(sets[f.position]))
		}
	}
}

// findPositions returns the positions at which a row has one of some terms, in ascending order.
func (e *evaluation) findPositions(sets termSets, texts []*field, row uint32) (positions []int) {
	position := 0
	for _, f := range texts {
		tokens, terms := e.text(f).tokens.get(row), sets[f.position]
		if !e.spend(rowCost * (1 + len(tokens))) {
			return nil
		}
		for _, term := range tokens {
			if term == valueBreak {
				position += valueGap - 1
				continue
			}
			position++
			if _, found := slices.BinarySearch(terms, term); found {
				positions = append(positions, position)
			}
		}
	}
	return positions
}

// allows reports whether one position can be chosen from each list. It consumes the lists: a first position is dropped
// once no valid choice can contain it.
func (p proximity) allows(places [][]int, b *budget) bool {
	for b.spend(rowCost * len(places)) {
		earliest, last := 0, 0
		for i := range places {
			for p.inOrder && i > 0 && len(places[i]) > 0 && places[i][0] <= places[i-1][0] {
				places[i] = places[i][1:]
			}
			if len(places[i]) == 0 {
				return false
			}
			if places[i][0] < places[earliest][0] {
				earliest = i
			}
			last = max(last, places[i][0])
		}
		if others := last - places[earliest][0] + 1 - len(places); others <= p.slop {
			return true
		}
		places[earliest] = places[earliest][1:]
	}
	return false
}
