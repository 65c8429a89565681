package results

import (
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// cpuTolerance is the highest ratio of CPU time that is no regression.
const cpuTolerance = 1.05

// Group is a set of rows on which a target is compared with the same layout of another build.
type Group struct {
	Name        string
	Rows        []string
	Party, Base string
}

// CompareCPU writes the CPU time per operation relative to the base, for each row and then for each group. It returns
// an error for each group that takes more in every round, and exceeds cpuTolerance in the median.
func (r *Run) CompareCPU(w io.Writer, groups []Group) (regressions error) {
	rows := table{{"row", "party", "CPU µs of the base", "CPU µs", "ratio"}}
	summary := table{{"group", "party", "ratio of CPU time", "lowest … highest", ""}}
	for _, g := range groups {
		for _, row := range g.Rows {
			rows.add(row, g.Party, r.Median(line{row, g.Base}, "%.1f", cpu), r.Median(line{row, g.Party}, "%.1f", cpu),
				fmt.Sprintf("%.2f", Median(r.cpuRatios(g, row))))
		}
		ratios, verdict := r.cpuRatios(g, g.Rows...), ""
		median, lowest := Median(ratios), slices.Min(ratios)
		if median > cpuTolerance && lowest > 1 {
			verdict = "regression"
			regressions = errors.Join(regressions, fmt.Errorf("%s, %s: %.2f times the CPU time", g.Name, g.Party, median))
		}
		summary.add(g.Name, g.Party, fmt.Sprintf("%.2f", median), fmt.Sprintf("%.2f … %.2f", lowest, slices.Max(ratios)), verdict)
	}
	rows.write(w)
	fmt.Fprintln(w)
	summary.write(w)
	r.writeConditions(w)
	return regressions
}

// cpuRatios returns the geometric mean of the rows' CPU time relative to the base, for each round that they all have.
func (r *Run) cpuRatios(g Group, rows ...string) (means []float64) {
	for round := 0; ; round++ {
		product := 1.0
		for _, row := range rows {
			own, base := r.each(line{row, g.Party}, cpu), r.each(line{row, g.Base}, cpu)
			if round == len(own) {
				return means
			}
			product *= own[round] / base[round]
		}
		means = append(means, math.Pow(product, 1/float64(len(rows))))
	}
}
