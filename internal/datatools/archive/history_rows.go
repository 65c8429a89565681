package archive

import (
	"cmp"
	"math"
	"slices"
)

// HistoryRow counts what happened to the selected keys between two restore points. A key counts once for
// each point at which it differs from the previous one.
type HistoryRow struct {
	Before Mark `json:"before"`
	Until  Mark `json:"until"`
	InGap  bool `json:"in_gap,omitempty"` // a gap follows Before

	Created int64 `json:"created"`
	Changed int64 `json:"changed"` // also by SWAPDB
	Shrunk  int64 `json:"shrunk"`  // to less than half, as a queue that is deleted and written again
	Deleted int64 `json:"deleted"` // also by a flush or by eviction, but not by expiry

	Example KeyName `json:"example"` // a deleted key if there is one, or else a shrunk one

	exampleKind changeKind
	from, to    int64 // expiry time, which does not step back
}

// KeyName identifies a key in a message. A long name is shortened.
type KeyName struct {
	DB  int    `json:"db"`
	Key string `json:"key"`
}

// changeKind is what has happened to a key, in the order of interest.
type changeKind int

const (
	keyUnchanged changeKind = iota
	keyCreated
	keyChanged
	keyShrunk
	keyDeleted
)

func nameKey(db int, key []byte) KeyName {
	const maxBytes = 1024
	return KeyName{db, string(key[:min(len(key), maxBytes)])}
}

func (r *HistoryRow) count(kind changeKind, db int, key []byte) {
	switch kind {
	case keyCreated:
		r.Created++
	case keyChanged:
		r.Changed++
	case keyShrunk:
		r.Shrunk++
	default:
		r.Deleted++
	}
	if kind > r.exampleKind {
		r.Example, r.exampleKind = nameKey(db, key), kind
	}
}

// join returns one row for r and the next.
func (r HistoryRow) join(next *HistoryRow) HistoryRow {
	if next.exampleKind > r.exampleKind || next.Deleted > r.Deleted {
		r.Example, r.exampleKind = next.Example, next.exampleKind
	}
	r.Until, r.to = next.Until, next.to
	r.Created += next.Created
	r.Changed += next.Changed
	r.Shrunk += next.Shrunk
	r.Deleted += next.Deleted
	return r
}

func (r *HistoryRow) millis() int64             { return max(r.to-r.from, 1000) }
func (r *HistoryRow) perSecond(n int64) float64 { return 1000 * float64(n) / float64(r.millis()) }
func (r *HistoryRow) deletionRate() float64     { return r.perSecond(r.Deleted) }
func (r *HistoryRow) lossRate() float64         { return r.perSecond(r.Deleted + r.Shrunk) }
func (r *HistoryRow) writeRate() float64        { return r.perSecond(r.Created + r.Changed) }

// measureContrast returns how much joining two rows would hide. It compares the square roots of rates, whose
// random variation is the same on a quiet store and on a busy one.
func measureContrast(a, b *HistoryRow) float64 {
	const writeWeight = 0.2 // one lost key outweighs a jump from none to 20,000 writes a second
	both := a.join(b)
	deviation := func(a, b, both float64) float64 {
		return max(math.Abs(math.Sqrt(a)-math.Sqrt(both)), math.Abs(math.Sqrt(b)-math.Sqrt(both)))
	}
	losses := deviation(a.lossRate(), b.lossRate(), both.lossRate())
	writes := deviation(a.writeRate(), b.writeRate(), both.writeRate())
	return losses + writeWeight*math.Log1p(writes)
}

// condenseRows joins the most similar neighbors until limit rows are left. So steady traffic becomes one
// row, and an accident keeps its own.
func condenseRows(rows []HistoryRow, limit int) []HistoryRow {
	var contrasts []float64 // with the next row
	for i := 1; i < len(rows); i++ {
		contrasts = append(contrasts, measureContrast(&rows[i-1], &rows[i]))
	}
	for len(rows) > limit {
		i := slices.Index(contrasts, slices.Min(contrasts))
		rows = slices.Replace(rows, i, i+2, rows[i].join(&rows[i+1]))
		contrasts = slices.Delete(contrasts, i, i+1)
		for j := max(i-1, 0); j <= i && j < len(contrasts); j++ {
			contrasts[j] = measureContrast(&rows[j], &rows[j+1])
		}
	}
	return rows
}

// findUsualRate returns the median of the deletions a second, over a period that includes the rows.
func findUsualRate(rows []HistoryRow, periodMillis int64) float64 {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b HistoryRow) int { return cmp.Compare(b.deletionRate(), a.deletionRate()) })
	var millis int64
	for _, r := range rows {
		millis += r.millis()
		if 2*millis > periodMillis+burstPauseMillis { // a burst may fill a short period
			return r.deletionRate()
		}
	}
	return 0
}

// continuesBurst reports whether two rows with deletions belong together. A few keys, which may be unrelated,
// count only as the first or last second of more.
func continuesBurst(a, b *HistoryRow) bool {
	if min(a.Deleted, b.Deleted) > trickleKeys {
		return b.from-a.to <= burstPauseMillis
	}
	return max(a.Deleted, b.Deleted) > trickleKeys && b.from-a.to < 1000
}

// findBursts joins the rows of each burst of deletions that stands out from the usual rate.
func findBursts(rows []HistoryRow, periodMillis int64) (bursts []HistoryRow) {
	usual := findUsualRate(rows, periodMillis)
	ordinary := 2*usual + 3*math.Sqrt(usual) // with room for random variation
	var last *HistoryRow
	for i, r := range rows {
		isTrickle := r.deletionRate() < 1 && !r.InGap
		if isTrickle || r.deletionRate() <= ordinary {
			continue
		}
		if last != nil && continuesBurst(last, &r) {
			bursts[len(bursts)-1] = bursts[len(bursts)-1].join(&r)
		} else {
			bursts = append(bursts, r)
		}
		last = &rows[i]
	}
	return bursts
}

// rankBursts returns the burst that has deleted most keys, or nil. It also returns those that may be other
// batches of the same accident, the latest first: mass deletions, and bursts of a comparable size.
func rankBursts(bursts []HistoryRow) (largest *HistoryRow, others []HistoryRow) {
	const comparableFactor = 10
	for i, b := range bursts {
		if largest == nil || b.Deleted >= largest.Deleted {
			largest = &bursts[i]
		}
	}
	for i, b := range slices.Backward(bursts) {
		isComparable := b.Deleted > trickleKeys && comparableFactor*b.Deleted >= largest.Deleted
		if &bursts[i] != largest && (isComparable || b.Deleted >= massKeys) {
			others = append(others, b)
		}
	}
	return largest, others
}
