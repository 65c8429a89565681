package campaign

import (
	"strings"
	"testing"
)

func TestFloors(t *testing.T) {
	for s, floor := range floors {
		at := int(10 * floor.percent)
		for n, want := range map[struct{ part, whole, seeds int }]bool{
			{at, 1000, fullSeeds}: false, {at - 1, 1000, fullSeeds}: true, {0, 0, fullSeeds}: true,
			{0, 1000, fullSeeds - 1}: false,
		} {
			totals := Totals{Seeds: uint64(n.seeds)}
			totals.tallies[s] = tally{n.part, n.whole}
			if got := strings.Contains(strings.Join(Options{}.Shortfalls(&totals), "\n"), floor.name); got != want {
				t.Errorf("%s, %+v: shortfall is %v, want %v", floor.name, n, got, want)
			}
		}
	}
}
