package heaproom

import (
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestCeilingCollectsOnlyGrowth(t *testing.T) {
	var used, live int64
	c := &ceiling{limit: 128 << 20, measure: func() int64 { return used << 20 }, collect: func() { used = live }}
	for i, step := range []struct{ used, live, want int64 }{ // in MiB
		{112, 50, 112},
		{113, 50, 50},
		{114, 113, 113},
		{116, 50, 116}, // a collection for each step would stop a process whose memory is live
		{117, 116, 116},
		{125, 124, 124},
		{125, 50, 125},
		{126, 124, 124},
		{100, 50, 100},
		{113, 50, 50},
	} {
		used, live = step.used, step.live
		c.enforce()
		if used != step.want {
			t.Errorf("step %d leaves %d MiB, want %d", i, used, step.want)
		}
	}
}

// The archiver's backlog must give way before a long value arrives, not once the container is above the ceiling.
func TestContainerIsTightBeforeItReachesTheCeiling(t *testing.T) {
	c := &ceiling{limit: 128 << 20, measure: func() int64 { return 0 }}
	defer processCeiling.Store(processCeiling.Swap(c))
	runtime.GC()
	free := c.countUsableBytes() - CountNeededBytes(MeasureLiveHeap(), c.limit)
	for _, left := range []int64{32 << 20, 8 << 20, 24 << 20} {
		c.neighbors.Store(free - left)
		c.enforce()
		require.Equal(t, IsTight(), left < 16<<20)
		require.Equal(t, LimitReuse(1<<20) < 1<<20, left < 16<<20)
		require.Equal(t, LimitReuse(100), 100)
	}
	c.neighbors.Store(0)
	c.sockets.Store(free / socketBytes)
	c.enforce()
	require.Equal(t, IsTight(), true)
	require.Equal(t, LimitReuse(1<<20), 1<<20) // the store is alone
}

func TestMeasureAnonymous(t *testing.T) {
	for text, pages := range map[string]int{"9000 700 200 5 0 80 0\n": 500, "": 0} {
		if got := measureAnonymous(strings.NewReader(text)); got != int64(pages*os.Getpagesize()) {
			t.Errorf("%q has %d bytes", text, got)
		}
	}
}

func TestMediumAllocationWaitsAtTheCeiling(t *testing.T) {
	const limit = 128 << 20
	collections := 0
	c := &ceiling{limit: limit, measure: func() int64 { return limit }, collect: func() { collections++ }}
	defer processCeiling.Store(processCeiling.Swap(c))
	for _, step := range []struct{ bytes, want int }{{mediumBytes - 1, 0}, {mediumBytes, 1}} {
		if Make(step.bytes); collections != step.want {
			t.Errorf("%d bytes cause %d collections", step.bytes, collections)
		}
	}
}

func hasRoomBesideSockets(mib int) bool {
	SetSockets(int64(mib) << 20 / socketBytes)
	return HasRoom(0)
}

func TestSocketsCauseACollection(t *testing.T) {
	collections := 0
	c := &ceiling{limit: 128 << 20, measure: func() int64 { return 100 << 20 }, collect: func() { collections++ }}
	defer processCeiling.Store(processCeiling.Swap(c))
	for _, step := range []struct{ sockets, freeMiB, collections int }{{6144, 0, 0}, {6656, -1, 1}} {
		SetSockets(int64(step.sockets))
		c.enforce()
		require.Equal(t, CountFreeBytes()>>20, step.freeMiB)
		require.Equal(t, collections, step.collections)
	}
}

func TestHasRoomCountsLiveHeapAndKernel(t *testing.T) {
	defer processCeiling.Store(processCeiling.Swap(&ceiling{limit: 128 << 20}))
	hasRoom := func(heapMiB, kernelMiB int) bool {
		heap := make([]byte, heapMiB<<20)
		defer runtime.KeepAlive(heap)
		runtime.GC()
		return hasRoomBesideSockets(kernelMiB)
	}
	require.Equal(t, hasRoom(80, 8), true)
	require.Equal(t, hasRoom(80, 18), false)
	require.Equal(t, hasRoom(90, 8), false)
	processCeiling.Load().mu.recountedAt = time.Time{}
	require.Equal(t, hasRoomBesideSockets(8), true) // that heap has become garbage
	require.Equal(t, HasRoom(80<<20), true)
	require.Equal(t, HasRoom(90<<20), false)
}

func TestGrowthOfNeighborsCausesACollection(t *testing.T) {
	collected := make(chan struct{})
	c := &ceiling{limit: 128 << 20, measure: func() int64 { return 100 << 20 }, collect: func() { close(collected) }}
	c.measureNeighbors = func() int64 { return 13 << 20 }
	defer processCeiling.Store(processCeiling.Swap(c))
	Enforce()
	<-collected
	require.Equal(t, CountNeighborBytes(), 13<<20)
	require.Equal(t, hasRoomBesideSockets(80), true)
	require.Equal(t, hasRoomBesideSockets(90), false)
}

func TestNeighborsTakeFromTheFreeBytes(t *testing.T) {
	c := &ceiling{limit: 128 << 20, measure: func() int64 { return 70 << 20 }}
	defer processCeiling.Store(processCeiling.Swap(c))
	require.Equal(t, CountFreeBytes(), 42<<20)
	c.neighbors.Store(30 << 20)
	require.Equal(t, CountFreeBytes(), 12<<20)
}
