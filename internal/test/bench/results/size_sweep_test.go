package results

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// newSweepWaits summarizes waits in milliseconds, between pauses of a second.
func newSweepWaits(kind string, bytes int, millis []int) Waits {
	const unit = time.Millisecond //lint:duration no time passes
	var waits []time.Duration
	for _, n := range millis {
		waits = append(waits, time.Duration(n)*unit)
	}
	typical := float64(TypicalWait(waits, 1000*unit).Microseconds())
	return Waits{Kind: kind, Bytes: bytes, Requests: len(waits), Typical: typical, Longest: 1000 * float64(slices.Max(millis))}
}

func repeatWait(millis int) []int { return slices.Repeat([]int{millis}, 10) }

func newSweepTurn(party string, small, large []int) Turn {
	return Turn{Row: "a", Party: party, Waits: []Waits{
		newSweepWaits("GET 1", 1, small), newSweepWaits("GET 2", 2, large),
		newSweepWaits("SET 1", 1, repeatWait(5000)), // no doubling of the request before it
	}}
}

func TestSweepFindsStarvationButNoHiccup(t *testing.T) {
	for name, c := range map[string]struct {
		small, large []int
		isCliff      bool
	}{
		"below tenfold":        {repeatWait(20), repeatWait(199), false},
		"tenfold":              {repeatWait(20), repeatWait(200), true},
		"below the floor":      {repeatWait(1), repeatWait(99), false},
		"one hiccup":           {repeatWait(1), append(repeatWait(1), 3000), false},
		"starved throughout":   {repeatWait(1), []int{12_000}, true},
		"starved after a time": {repeatWait(1), []int{1, 1, 1, 9000}, true},
		"short turn":           {[]int{1}, []int{500}, false},
	} {
		r := &Run{Turns: []Turn{newSweepTurn("new", c.small, c.large)}}
		if err := r.CheckSweeps(func(string) bool { return true }); (err != nil) != c.isCliff {
			t.Errorf("%s: error %v", name, err)
		}
	}
}

func TestSweepJudgesMedianRoundOfSelectedTargets(t *testing.T) {
	r := &Run{}
	for _, millis := range []int{900, 2, 3} {
		r.Turns = append(r.Turns, newSweepTurn("new", repeatWait(1), repeatWait(millis)), newSweepTurn("old", repeatWait(1), []int{7000}))
	}
	require.NoError(t, r.CheckSweeps(func(party string) bool { return party == "new" }))
	require.ErrorContains(t, r.CheckSweeps(func(party string) bool { return party == "old" }),
		"a: old: the wait jumps from 1.0 ms for GET 1 to 7000.0 ms for GET 2")
	var out strings.Builder
	r.WaitsBySize(&out)
	const want = "| GET 2 | 3.0 / 900 (10) | 7000.0 / 7000 (1), CLIFF |"
	if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%q is missing in\n%s", want, out.String())
	}
}
