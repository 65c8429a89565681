package results

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

// Table writes the medians of all rounds as a Markdown table.
func (r *Run) Table(w io.Writer) {
	t := table{{"row", "party", "ratio", "lowest … highest", "commands/s", "p50 ms", "p99 ms", "CPU µs", "memory B/key", "disk B/key"}}
	for _, l := range r.lines() {
		ratios := r.ratios(l)
		t.add(l.row, l.party, fmt.Sprintf("%.2f", Median(ratios)),
			fmt.Sprintf("%.2f … %.2f", slices.Min(ratios), slices.Max(ratios)),
			r.Median(l, "%.0f", perSecond),
			r.Median(l, "%.2f", func(t Turn) float64 { return t.Half / 1000 }),
			r.Median(l, "%.2f", func(t Turn) float64 { return t.Most99 / 1000 }),
			r.Median(l, "%.1f", cpu),
			r.Median(l, "%.0f", func(t Turn) float64 { return t.Memory }),
			r.Median(l, "%.0f", func(t Turn) float64 { return t.Disk }))
	}
	t.write(w)
	r.writeConditions(w)
}

// Shapes writes the medians of all rounds, with ratios to the reference and to a second target. The figures
// of those two follow in a table of their own.
func (r *Run) Shapes(w io.Writer, second string) {
	header := []string{"row", "party", "per second", "p99 ms", "CPU µs"}
	stores, peers := table{append(header, "to "+r.Reference, "lowest … highest", "to "+second)}, table{header}
	for _, l := range r.lines() {
		cells := []string{
			l.row, l.party, r.Median(l, "%.0f", perSecond),
			r.Median(l, "%.1f", func(t Turn) float64 { return t.Most99 / 1000 }), r.Median(l, "%.1f", cpu),
		}
		if l.party == r.Reference || l.party == second {
			peers.add(cells...)
			continue
		}
		ratios := r.ratios(l)
		stores.add(append(cells, fmt.Sprintf("%.2f", Median(ratios)),
			fmt.Sprintf("%.2f … %.2f", slices.Min(ratios), slices.Max(ratios)),
			fmt.Sprintf("%.2f", Median(r.ratiosTo(l, second))))...)
	}
	stores.write(w)
	fmt.Fprintln(w)
	peers.write(w)
	r.writeConditions(w)
}

// Devices writes the medians of all rounds, with ratios to the second target, and to the reference where it has run. The
// devices' figures are means, because a median would omit the rounds with a compaction.
func (r *Run) Devices(w io.Writer) {
	t := table{{
		"row", "party", "per second", "to " + r.Second, "lowest … highest", "p99 ms", "CPU µs", "device kB", "device writes",
		"to " + r.Reference,
	}}
	for _, l := range r.lines() {
		ratios := r.ratiosTo(l, r.Second)
		toReference := ""
		if ratio := r.MedianRatio(l.row, l.party, r.Reference); !math.IsNaN(ratio) {
			toReference = fmt.Sprintf("%.2f", ratio)
		}
		t.add(l.row, l.party, r.Median(l, "%.0f", perSecond), fmt.Sprintf("%.2f", Median(ratios)),
			fmt.Sprintf("%.2f … %.2f", slices.Min(ratios), slices.Max(ratios)),
			r.Median(l, "%.1f", p99Millis), r.Median(l, "%.1f", cpu),
			fmt.Sprintf("%.2f", mean(r.each(l, func(t Turn) float64 { return t.DeviceBytes / 1000 }))),
			fmt.Sprintf("%.3f", mean(r.each(l, func(t Turn) float64 { return t.DeviceWrites }))),
			toReference)
	}
	t.write(w)
	fmt.Fprintln(w, "\nThe devices are simulated. Their kB and writes are per operation, summed over a target's nodes.")
	r.writeConditions(w)
}

// Summarize writes the median and the range of the rows' ratios, for each target and peer.
func (r *Run) Summarize(w io.Writer) {
	peers := []string{r.Second, r.Reference}
	t := table{{"party", "peer", "rows", "median", "lowest … highest", "rows in which the peer is faster"}}
	for _, party := range slices.DeleteFunc(r.listParties(), func(p string) bool { return slices.Contains(peers, p) }) {
		for _, peer := range peers {
			var ratios []float64
			slower := 0
			for _, row := range r.Rows() {
				ratio := r.MedianRatio(row, party, peer)
				if !math.IsNaN(ratio) {
					ratios = append(ratios, ratio)
				}
				if ratio < 1 {
					slower++
				}
			}
			if len(ratios) > 0 {
				t.add(party, peer, strconv.Itoa(len(ratios)), fmt.Sprintf("%.2f", Median(ratios)),
					fmt.Sprintf("%.2f … %.2f", slices.Min(ratios), slices.Max(ratios)), strconv.Itoa(slower))
			}
		}
	}
	fmt.Fprintln(w)
	t.write(w)
}

// Latencies writes a latency table: the maximum over all rounds, and the median of each percentile.
func (r *Run) Latencies(w io.Writer) {
	t := table{{"row", "party", "commands/s", "p50 ms", "p99 ms", "p99.9 ms", "longest ms"}}
	for _, l := range r.lines() {
		t.add(l.row, l.party, r.Median(l, "%.0f", perSecond),
			r.Median(l, "%.2f", func(t Turn) float64 { return t.Half / 1000 }),
			r.Median(l, "%.2f", func(t Turn) float64 { return t.Most99 / 1000 }),
			r.Median(l, "%.2f", func(t Turn) float64 { return t.Most999 / 1000 }),
			fmt.Sprintf("%.2f", slices.Max(r.each(l, func(t Turn) float64 { return t.Longest / 1000 }))))
	}
	t.write(w)
	r.writeConditions(w)
}

// writeConditions writes the date, machine and background load, which show how reliable the numbers are.
func (r *Run) writeConditions(w io.Writer) {
	var others []float64
	for _, t := range r.Turns {
		others = append(others, t.Others)
	}
	fmt.Fprintf(w, "\n%s, %s. Other programs took %.0f %% of the processors (median).\n",
		r.Began.Format(time.DateOnly), r.Machine, 100*Median(others))
}

func (r *Run) Median(l line, format string, figure func(Turn) float64) string {
	return fmt.Sprintf(format, Median(r.each(l, figure)))
}

// significance is the p-value below which a difference is significant.
const significance = 0.05

// Compare writes the changes between two runs, for the targets and rows that both have.
func Compare(w io.Writer, before, after *Run) {
	t := table{{"row", "party", "ratio before", "after", "change", "", "CPU µs before", "after", "change", ""}}
	for _, l := range after.lines() {
		if !slices.Contains(before.lines(), l) {
			continue
		}
		cells := []string{l.row, l.party}
		cells = append(cells, change("%.2f", before.ratios(l), after.ratios(l))...)
		t.add(append(cells, change("%.1f", before.each(l, cpu), after.each(l, cpu))...)...)
	}
	t.write(w)
}

// change returns table cells with both medians, their relative difference and its significance.
func change(format string, before, after []float64) []string {
	old, new := Median(before), Median(after)
	verdict := "not significant"
	if mannWhitneyP(before, after) < significance {
		verdict = "significant"
	}
	return []string{fmt.Sprintf(format, old), fmt.Sprintf(format, new), fmt.Sprintf("%+.1f %%", 100*(new/old-1)), verdict}
}

// table holds rows of cells. The first is the header.
type table [][]string

func (t *table) add(cells ...string) { *t = append(*t, cells) }

// write aligns the cells: text to the left, numbers to the right.
func (t table) write(w io.Writer) {
	widths := make([]int, len(t[0]))
	for _, cells := range t {
		for i, c := range cells {
			widths[i] = max(widths[i], utf8.RuneCountInString(c))
		}
	}
	for n, cells := range t {
		for i, c := range cells {
			pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(c))
			if i < 2 {
				fmt.Fprintf(w, "| %s%s ", c, pad)
			} else {
				fmt.Fprintf(w, "| %s%s ", pad, c)
			}
		}
		fmt.Fprintln(w, "|")
		if n == 0 {
			for i, width := range widths {
				if i < 2 {
					fmt.Fprintf(w, "|%s", strings.Repeat("-", width+2))
				} else {
					fmt.Fprintf(w, "|%s:", strings.Repeat("-", width+1))
				}
			}
			fmt.Fprintln(w, "|")
		}
	}
}
