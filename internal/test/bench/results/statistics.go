package results

import "slices"

// Median is the value in the middle.
func Median(of []float64) float64 {
	of = slices.Sorted(slices.Values(of))
	half := len(of) / 2
	if len(of)%2 == 1 {
		return of[half]
	}
	return (of[half-1] + of[half]) / 2
}

// chance is how probable it is that two samples of the same thing are at least as far apart as
// these: the exact U test of Mann and Whitney, which asks for no kind of distribution.
func chance(a, b []float64) float64 {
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
	for n, ways := range orders(len(a), len(b)) {
		all += ways
		if float64(n) <= u {
			as += ways
		}
	}
	return min(1, 2*as/all)
}

// orders counts the orders of a and b values in which n pairs have the first value above the
// second, for each n.
func orders(a, b int) []float64 {
	ways := make([]float64, a*b+1)
	if a == 0 || b == 0 {
		ways[0] = 1
		return ways
	}
	for n, w := range orders(a-1, b) { // the highest of all is one of a: above all of b
		ways[n+b] += w
	}
	for n, w := range orders(a, b-1) {
		ways[n] += w
	}
	return ways
}
