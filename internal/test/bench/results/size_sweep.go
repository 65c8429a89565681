package results

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"
)

const (
	// A cliff is a doubling of the value that multiplies the typical wait by cliffFactor or more.
	cliffFactor = 10
	// A wait below cliffFloor microseconds counts as that long, because caches and the scheduler decide it.
	cliffFloor = 10_000
	// A doubling is judged only if the smaller size has minSweepRequests. In a shorter turn, a hiccup can be typical.
	minSweepRequests = 5
)

// TypicalWait returns the median of sorted waits, each weighted by its duration plus the client's pause. A plain
// median would miss starvation, which yields few requests, and the maximum would report every hiccup.
func TypicalWait(sorted []time.Duration, pause time.Duration) time.Duration {
	var total, sum time.Duration
	for _, wait := range sorted {
		total += wait + pause
	}
	for _, wait := range sorted {
		if sum += wait + pause; 2*sum >= total {
			return wait
		}
	}
	return 0
}

// mergeSweep returns a line's waits for each size, in measured order. Typical and Requests are medians of the rounds,
// and Longest is their maximum.
func (r *Run) mergeSweep(l line) (merged []Waits) {
	all := r.collectWaits(l)
	for _, w := range all {
		hasKind := func(other Waits) bool { return other.Kind == w.Kind }
		if w.Bytes == 0 || slices.ContainsFunc(merged, hasKind) {
			continue
		}
		var typical, requests []float64
		for _, round := range all {
			if hasKind(round) {
				typical, requests = append(typical, round.Typical), append(requests, float64(round.Requests))
				w.Longest = max(w.Longest, round.Longest)
			}
		}
		w.Typical, w.Requests = Median(typical), int(Median(requests))
		merged = append(merged, w)
	}
	return merged
}

// isCliff reports whether the doubling that leads to sweep[i] is a cliff.
func isCliff(sweep []Waits, i int) bool {
	if i == 0 {
		return false
	}
	half, w := sweep[i-1], sweep[i]
	return w.Bytes == 2*half.Bytes && half.Requests >= minSweepRequests && w.Typical >= cliffFactor*max(half.Typical, cliffFloor)
}

// CheckSweeps returns an error that names each cliff of the targets that isJudged selects.
func (r *Run) CheckSweeps(isJudged func(party string) bool) (err error) {
	for _, l := range r.lines() {
		sweep := r.mergeSweep(l)
		for i, w := range sweep {
			if isJudged(l.party) && isCliff(sweep, i) {
				err = errors.Join(err, fmt.Errorf("%s: %s: the wait jumps from %.1f ms for %s to %.1f ms for %s",
					l.row, l.party, sweep[i-1].Typical/1000, sweep[i-1].Kind, w.Typical/1000, w.Kind))
			}
		}
	}
	return err
}

// WaitsBySize writes a table for each row that sweeps sizes, with a column for each target.
func (r *Run) WaitsBySize(w io.Writer) {
	for _, row := range r.Rows() {
		t := table{{"request"}}
		for _, l := range r.lines() {
			if l.row == row {
				t.addSweepColumn(l.party, r.mergeSweep(l))
			}
		}
		if len(t) > 1 {
			fmt.Fprintf(w, "%s: typical / longest wait in ms (requests)\n\n", row)
			t.write(w)
			fmt.Fprintln(w)
		}
	}
}

func (t *table) addSweepColumn(party string, sweep []Waits) {
	(*t)[0] = append((*t)[0], party)
	for i, w := range sweep {
		if len(*t) == i+1 {
			t.add(w.Kind)
		}
		cell := fmt.Sprintf("%.1f / %.0f (%d)", w.Typical/1000, w.Longest/1000, w.Requests)
		if isCliff(sweep, i) {
			cell += ", CLIFF"
		} else if i > 0 && sweep[i-1].Requests < minSweepRequests {
			cell += ", not judged"
		}
		(*t)[i+1] = append((*t)[i+1], cell)
	}
}
