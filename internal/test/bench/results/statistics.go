package results

import "slices"

// Median returns the median of a non-empty sample.
func Median(of []float64) float64 {
	of = slices.Sorted(slices.Values(of))
	half := len(of) / 2
	if len(of)%2 == 1 {
		return of[half]
	}
	return (of[half-1] + of[half]) / 2
}

func mean(of []float64) (m float64) {
	for _, x := range of {
		m += x / float64(len(of))
	}
	return m
}

// mannWhitneyP returns the two-sided p-value of the exact Mann-Whitney U test, which assumes no particular
// distribution.
func mannWhitneyP(a, b []float64) float64 {
	u := 0.0
	for _, x := range a {
		for _, y := range b {
			switch {
			case x > y:
				u++
			case x == y:
				u += 0.5
			}
		}
	}
	u = min(u, float64(len(a)*len(b))-u)
	as, all := 0.0, 0.0
	for n, ways := range uDistribution(len(a), len(b)) {
		all += ways
		if float64(n) <= u {
			as += ways
		}
	}
	return min(1, 2*as/all)
}

// uDistribution returns, for each n, the number of orderings of two samples of sizes a and b whose U
// statistic is n.
func uDistribution(a, b int) []float64 {
	ways := make([]float64, a*b+1)
	if a == 0 || b == 0 {
		ways[0] = 1
		return ways
	}
	for n, w := range uDistribution(a-1, b) { // the largest value is in a, so it exceeds all of b
		ways[n+b] += w
	}
	for n, w := range uDistribution(a, b-1) {
		ways[n] += w
	}
	return ways
}
