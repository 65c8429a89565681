package children

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestHoldsNeedTheSetting(t *testing.T) {
	x := newIndexer(zap.NewNop(), nil)
	x.holds.request([]string{"a"})
	require.Equal(t, x.WriterHold(), nil)
}

// Whatever the indexer asks for, no hold exceeds its limit, and the writers get half of the time.
func TestHoldsAreRationed(t *testing.T) {
	for seed := range require.Seeds(t, 10) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(uint64(seed), 1))
			x := newIndexer(zap.NewNop(), nil)
			x.holds.enabled = true
			heldMillis := map[*resp.Hold]int{}
			woken := make(chan struct{}, 1)
			held := 0
			for now := range 10_000 {
				if draw := random.IntN(500); draw == 0 {
					x.holds.request(nil)
				} else if draw < 50 {
					x.holds.request([]string{"a"})
				}
				if hold := x.WriterHold(); hold != nil {
					if held == 0 {
						x.AfterHold(hold, func() { woken <- struct{}{} })
					}
					held++
					heldMillis[hold]++
					if heldMillis[hold] > resp.MaxHoldMillis || 2*held > now+1+resp.MaxHoldMillis {
						t.Fatalf("seed %d: held for %d of %d ms, and %d at once", seed, held, now, heldMillis[hold])
					}
				}
				<-time.After(time.Millisecond)
				synctest.Wait()
			}
			require.Equal(t, len(woken), 1)
		})
	}
}
