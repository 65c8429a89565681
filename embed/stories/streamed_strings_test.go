package stories

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
)

// In one container, new keys take the memory with which a long string was written.
func TestGetReturnsAStringAboveTheTransactionBudget(t *testing.T) {
	t.Parallel()
	const maxValue = 100_000
	addr := startTunedStore(t, func(c *step.Config) { c.MaxValue, c.LongStrings, c.TxnBytes = maxValue, true, 2<<20 })
	ctx, rdb := testContext(t), load.PatientClient(addr, 0)
	defer rdb.Close()
	random := rand.New(rand.NewPCG(1, 0))
	var want []byte
	for len(want) < 5<<20 {
		gap := random.IntN(2) * random.IntN(1<<20)
		part := strings.Repeat(fmt.Sprint("-", random.IntN(1000)), 1+random.IntN(maxValue/4))
		want = append(want, make([]byte, gap)...)
		check(t, rdb.SetRange(ctx, "file", int64(len(want)), part).Err())
		want = append(want, part...)

		p := rdb.Pipeline()
		got := p.Get(ctx, "file")
		p.Append(ctx, "file", "later")
		_, err := p.Exec(ctx)
		check(t, err)
		require.Equal(t, got.Val() == string(want), true)
		want = append(want, "later"...)
	}
}
