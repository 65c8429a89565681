package transfer

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/test/fakerouter"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestLongValueWaitsForTheArchiverOnlyInACrowdedContainer(t *testing.T) {
	const value, nowMillis = 1 << 20, 5000
	const crowded, roomy = crowdedCopies*value - 1, crowdedCopies * value
	report := func(newest int64) any { return health.Archive{Newest: newest}.Encode() }
	for name, c := range map[string]struct {
		free    int64
		replies []any // to the polls; the last one repeats
		polls   int32 // for two values
	}{
		"enough memory":   {roomy, []any{report(1)}, 0},
		"archiver behind": {crowded, []any{report(1), report(nowMillis), report(nowMillis + 1)}, 3 + 1},
		"no archive":      {crowded, []any{nil}, 1},
		"no point yet":    {crowded, []any{report(0)}, 1},
		"no permission":   {crowded, []any{fakerouter.Error("NOPERM")}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			var polls atomic.Int32
			router := fakerouter.Start(t, "127.0.0.1:0")
			router.SetReply("TIME", []any{"5", "0"})
			router.SetReply("DS ARCHIVE STATUS", func() any { return c.replies[min(int(polls.Add(1)), len(c.replies))-1] })
			w := archiverWait{ctx: t.Context(), to: Address{Host: router.Addr()}, limit: require.WaitLimit}
			w.countFreeBytes = func() int64 { return c.free }
			w.before(value)
			w.before(value)
			require.Equal(t, polls.Load(), c.polls)
		})
	}
}

func TestStuckArchiverDelaysOnlyOneValue(t *testing.T) {
	router := fakerouter.Start(t, "127.0.0.1:0")
	router.SetReply("TIME", []any{"5", "0"})
	router.SetReply("DS ARCHIVE STATUS", health.Archive{Newest: 1}.Encode())
	w := archiverWait{ctx: t.Context(), to: Address{Host: router.Addr()}, limit: 200 * time.Millisecond} //lint:duration it must expire
	w.countFreeBytes = func() int64 { return 0 }
	w.before(1)
	require.Equal(t, w.hasGivenUp, true)
}
