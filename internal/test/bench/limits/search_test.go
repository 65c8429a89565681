package limits

import (
	"errors"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

func TestSearchFindsEveryLimitWithTwoFailures(t *testing.T) {
	amounts := listAmounts(1, 512)
	for _, want := range append(amounts, 0) {
		failures := 0
		l := findLimit(amounts, func(n int) error {
			if n <= want {
				return nil
			}
			failures++
			return testbed.ErrKilled
		}, isLimitOfPeer)
		if l.reached != want || (l.err == nil) != (want == 512) || failures > 2 {
			t.Errorf("limit of %d: got %+v after %d failures", want, l, failures)
		}
	}
}

// The kills span one doubling, below or above the first refusal.
func TestSearchReportsKillsOfTheStore(t *testing.T) {
	amounts := listAmounts(1000, 1e6)
	for _, first := range amounts {
		try := func(n int) error {
			switch {
			case n >= first && n <= first*5/2:
				return testbed.ErrKilled
			case n > 20_000:
				return refusal("ERR")
			}
			return nil
		}
		if l := exceedLimit(findLimit(amounts, try, isRefusal), 1e6, try); !errors.Is(l.err, testbed.ErrKilled) {
			t.Errorf("kills from %d: got %+v", first, l)
		}
	}
}

func TestAmountsAreRound(t *testing.T) {
	require.Equal(t, slices.Equal(listAmounts(2, 32), []int{2, 3, 4, 5, 6, 8, 10, 12, 15, 20, 25, 30, 32}), true)
}
