package draw

import (
	"math/rand/v2"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestBurstDrawsEachClassOfLength(t *testing.T) {
	const draws = 4000
	for _, capacity := range []int{8, 100, 1 << 20} {
		random, counts := rand.New(rand.NewPCG(1, 0)), map[string]int{}
		for range draws {
			switch n := Burst(random, capacity); {
			case n == 1:
				counts["one"]++
			case n == 2:
				counts["two"]++
			case 3 <= n && n <= 8:
				counts["a few"]++
			case capacity < n && n <= 2*capacity+1:
				counts["too many"]++
			default:
				t.Fatalf("capacity %d: a burst has %d steps", capacity, n)
			}
		}
		for _, class := range []string{"one", "two", "a few", "too many"} {
			if counts[class] < draws/5 {
				t.Errorf("capacity %d: only %d of %d bursts are in the class %q", capacity, counts[class], draws, class)
			}
		}
	}
}

func TestAfterBurstsCatchesUpAtTheEndOfEachBurst(t *testing.T) {
	const capacity = 20
	twin, catchUps := rand.New(rand.NewPCG(1, 0)), 0
	countStep := AfterBursts(rand.New(rand.NewPCG(1, 0)), capacity, func() { catchUps++ })
	for finished := range 100 {
		for range Burst(twin, capacity) {
			require.Equal(t, catchUps, finished)
			countStep()
		}
	}
}
