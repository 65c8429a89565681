package step

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestExpiryTimeAfterASleep(t *testing.T) {
	const start, sleepMillis = 1_800_000_000_000, 8 * 3600 * 1000
	for name, tc := range map[string]struct{ monoMillis, wantOffset int64 }{
		"the monotonic clock counts it": {sleepMillis, 0},
		"only the wall clock jumps":     {0, sleepMillis},
	} {
		t.Run(name, func(t *testing.T) {
			var clocks Timekeeper
			now := Now{Wall: start}
			pass := func(wallMillis, monoMillis int64) {
				now.Wall, now.Mono = now.Wall+wallMillis, now.Mono+monoMillis*1e6
				clocks.Advance(now)
			}
			pass(0, 0)
			pass(sleepMillis, tc.monoMillis)
			require.Equal(t, clocks.Expiry, start+tc.monoMillis)
			require.Equal(t, clocks.ToWall(start), start+tc.wantOffset)

			// The slew removes half of the offset in half of its time, and then the rest.
			half := int64(sleepMillis * slewDivisor / 2)
			pass(half, half)
			require.Equal(t, clocks.WallOffset, tc.wantOffset/2)
			pass(half, half)
			require.Equal(t, clocks.WallOffset, 0)
		})
	}
}
