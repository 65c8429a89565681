package campaign

import (
	"strings"
	"testing"
)

func TestFloors(t *testing.T) {
	for s, floor := range floors {
		at := int(10 * floor.percent)
		for n, want := range map[tally]bool{
			{at, 1000, fullSeeds}: false, {at - 1, 1000, fullSeeds}: true, {0, 0, fullSeeds}: true,
			{at - 1, 1000, 1500}: false, {0, 1000, 1500}: true, {0, 1000, 1}: false,
		} {
			totals := Totals{Seeds: uint64(n.runs)}
			totals.tallies[s] = n
			if got := strings.Contains(strings.Join(Options{}.Shortfalls(&totals), "\n"), floor.name); got != want {
				t.Errorf("%s, %+v: shortfall is %v, want %v", floor.name, n, got, want)
			}
		}
	}
}
