package archive

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

// writeHeaders returns an archive without bodies, and its points. They are a second apart.
func writeHeaders(t *testing.T, n int, linksSteps bool, edit func(i int, cut *changes.Cut)) (a *Archive, points []Mark) {
	store := new(memoryStore)
	h := new(header).follow(&changes.Cut{Flags: changes.Opens | changes.BeginsBase, Time: scriptStart}, 0)
	store.put(h.Segment, string(h.seal()))
	for i := range n {
		cut := changes.Cut{Flags: changes.Complete, Time: h.Clock + 1000}
		if i == 0 {
			cut.Flags |= changes.EndsBase
		}
		edit(i, &cut)
		h = h.follow(&cut, 0)
		if !linksSteps {
			h.LastStep = 0
		}
		store.put(h.Segment, string(h.seal()))
		points = append(points, h.Mark)
	}
	return open(t, store), points
}

func TestAClockStepHidesNoPoint(t *testing.T) {
	const day = 86_400_000
	for _, c := range []struct {
		from, to int
		offset   int64
		linked   bool // unlike in release 0.4.0
	}{{20, 90, -day, false}, {20, 100, -day, false}, {10, 60, day, false}, {50, 100, -10_500, false}, {6, 7, -day, true}, {6, 7, day, true}} {
		a, points := writeHeaders(t, 100, c.linked, func(i int, cut *changes.Cut) {
			if c.from <= i && i < c.to {
				cut.WallOffset = c.offset
			}
		})
		for _, want := range points {
			m, err := a.FindAt(t.Context(), want.Time())
			require.NoError(t, err)
			require.Equal(t, m, want)
			m, err = a.findSince(t.Context(), want.Time())
			require.NoError(t, err)
			require.Equal(t, m.Segment <= want.Segment, true)
		}
		steps, err := a.ListClockSteps(t.Context())
		require.NoError(t, err)
		require.Equal(t, len(steps), 1)
	}
}

func TestARepeatedTimeNeedsAChoice(t *testing.T) {
	a, points := writeHeaders(t, 20, true, func(i int, cut *changes.Cut) { cut.WallOffset = int64(i/10) * -5000 })
	for _, want := range []Mark{points[7], points[12]} {
		_, err := a.FindAt(t.Context(), want.Time())
		require.ErrorContains(t, err, fmt.Sprintf("%s/%d", want, want.Segment))
		m, err := a.FindExact(t.Context(), want.Time(), want.Segment)
		require.NoError(t, err)
		require.Equal(t, m, want)
		_, err = a.FindExact(t.Context(), want.Time().Add(time.Second), want.Segment)
		require.ErrorIs(t, err, ErrNoPoint)
	}
}

func TestMassDeletionsOnTheTimeline(t *testing.T) {
	steady := func(seconds int, keys ...uint64) []uint64 { return slices.Repeat(keys, seconds/len(keys)) }
	for name, c := range map[string]struct {
		deleted []uint64 // in each second
		want    string   // the first second, and the keys
	}{
		"few":     {slices.Concat(steady(10, 0), steady(1, 99)), ""},
		"twice":   {slices.Concat(steady(10, 0), []uint64{1, 99}, steady(10, 0), steady(1, 500)), "10:100 22:500 "},
		"slow":    {slices.Concat(steady(10, 0), steady(30, 20, 0)), "10:300 "},
		"trickle": {slices.Concat(steady(10, 0), steady(900, 1, 3, 0)), ""},
		"churn":   {slices.Concat(steady(300, 500, 900, 200), steady(1, 5000), steady(30, 500)), "300:5000 "},
	} {
		a, points := writeHeaders(t, len(c.deleted), true, func(i int, cut *changes.Cut) { cut.Deleted = c.deleted[i : i+1] })
		timeline, err := a.ReadTimeline(t.Context(), 10)
		require.NoError(t, err)
		got := ""
		for _, d := range timeline.Deletions {
			got += fmt.Sprintf("%d:%d ", slices.Index(points, d.Before)+1, d.Keys)
		}
		require.Equal(t, name+" "+got, name+" "+c.want)
	}
}
