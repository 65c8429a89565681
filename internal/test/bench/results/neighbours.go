package results

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"
)

// Waits describes one kind of a light client's requests in a turn. Times are in microseconds.
type Waits struct {
	Kind                  string
	Requests              int
	Half, Most99, Longest float64

	// Only a sweep of sizes has these.
	Bytes   int     `json:",omitempty"` // of the value
	Typical float64 `json:",omitempty"` // see TypicalWait
}

// A light client's longest wait should be below waitLimit microseconds, or below waitFactor times that on the
// reference.
const waitLimit, waitFactor = 250_000, 2

// Neighbours writes a table of a light client's waits and its neighbours' rates. The p99 and the rates are medians
// of the rounds, and the longest wait is their maximum. A rate is compared with that of the target BUILD-PARTY for
// each of the builds.
func (r *Run) Neighbours(w io.Writer, builds []string) {
	header := []string{"neighbour", "party", "p99 ms", "longest ms", "worst kind", "in limit", "heavy per second"}
	for _, build := range builds {
		header = append(header, "to "+build)
	}
	t := table{append(header, "errors")}
	for _, l := range r.lines() {
		worst := r.findWorstWaits(l)
		cells := []string{
			l.row, l.party, r.Median(l, "%.1f", p99Millis), fmt.Sprintf("%.0f", worst.Longest/1000), worst.Kind,
			r.judgeWaits(l), formatPositive("%.1f", Median(r.each(l, perSecond))),
		}
		for _, build := range builds {
			cells = append(cells, formatPositive("%.2f", r.MedianRatio(l.row, l.party, build+"-"+l.party)))
		}
		t.add(append(cells, fmt.Sprint(r.countErrors(l)))...)
	}
	t.write(w)
	fmt.Fprintln(w)
	r.summarizeWaits().write(w)
	r.writeConditions(w)
}

// summarizeWaits returns a table with a column for each target.
func (r *Run) summarizeWaits() table {
	t := table{{"p99 / longest wait in ms, beside"}}
	for _, l := range r.lines() {
		if l.row != t[len(t)-1][0] {
			t.add(l.row)
		}
		if len(t) == 2 { // all rows have the same targets
			t[0] = append(t[0], l.party)
		}
		cell := fmt.Sprintf("%s / %.0f", r.Median(l, "%.0f", p99Millis), r.findWorstWaits(l).Longest/1000)
		if r.countErrors(l) > 0 {
			cell += ", failed"
		}
		t[len(t)-1] = append(t[len(t)-1], cell)
	}
	return t
}

// WaitsByKind writes the waits for each kind of request in each turn.
func (r *Run) WaitsByKind(w io.Writer) {
	t := table{{"neighbour", "party", "kind", "requests", "p50 ms", "p99 ms", "longest ms"}}
	millis := func(micros float64) string { return fmt.Sprintf("%.1f", micros/1000) }
	for _, l := range r.lines() {
		for _, k := range r.collectWaits(l) {
			t.add(l.row, l.party, k.Kind, fmt.Sprint(k.Requests), millis(k.Half), millis(k.Most99), millis(k.Longest))
		}
	}
	t.write(w)
}

func (r *Run) collectWaits(l line) (all []Waits) {
	for _, t := range r.Turns {
		if t.Row == l.row && t.Party == l.party {
			all = append(all, t.Waits...)
		}
	}
	return all
}

func (r *Run) findWorstWaits(l line) Waits {
	return slices.MaxFunc(r.collectWaits(l), func(a, b Waits) int { return cmp.Compare(a.Longest, b.Longest) })
}

// judgeWaits returns the cell that says whether a line's longest wait is within the limit.
func (r *Run) judgeWaits(l line) string {
	limit := max(waitLimit, waitFactor*r.findWorstWaits(line{l.row, r.Reference}).Longest)
	switch {
	case l.party == r.Reference:
		return ""
	case r.countErrors(l) == 0 && r.findWorstWaits(l).Longest < limit:
		return "yes"
	}
	return "NO"
}

func (r *Run) countErrors(l line) (sum int) {
	for _, n := range r.each(l, func(t Turn) float64 { return float64(len(t.Errors)) }) {
		sum += int(n)
	}
	return sum
}

// formatPositive returns an empty cell for a figure that was not measured.
func formatPositive(format string, figure float64) string {
	if figure == 0 || math.IsNaN(figure) {
		return ""
	}
	return fmt.Sprintf(format, figure)
}

func p99Millis(t Turn) float64 { return t.Most99 / 1000 }
