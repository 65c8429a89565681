package archive

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

// addTombstones deletes a key for each letter.
func (s *script) addTombstones(db kv.DB, letters string) {
	for _, key := range letters {
		s.next.Last++
		r := newString(db, string(key), "", s.next.Last, 0)
		r.Head = r.Head.Deleted()
		s.add(r)
	}
}

func describeRows(h History) string {
	var rows []string
	for _, r := range h.Rows {
		rows = append(rows, fmt.Sprintf("%d +%d ~%d <%d -%d %d:%s", r.Before.Segment, r.Created, r.Changed, r.Shrunk, r.Deleted, r.Example.DB, r.Example.Key))
	}
	return strings.Join(rows, ", ")
}

func TestHistory(t *testing.T) {
	s := newScript(t)
	s.set(0, "abcdX")
	s.set(1, "f")
	s.add(newString(0, "large", strings.Repeat("v", largeBytes+1), 1, 0))
	s.add(newString(0, "reaped", "v", 1, s.next.Time+1500))
	s.add(newString(0, "silent", "v", 1, s.next.Time+1600))
	s.point() // 3
	s.set(0, "a")
	s.add(newString(0, "b", "v", 2, 0)) // as a scan repeats it
	s.add(newString(0, "large", "v", 2, 0))
	reaped := newString(0, "reaped", "", 2, 0)
	reaped.Head = reaped.Head.Deleted()
	s.add(reaped)
	before := s.point()
	s.addTombstones(0, "bcXz") // z does not exist
	after := s.point()
	s.flush(1) // 6
	s.point()
	s.cut(changes.Opens | changes.BeginsBase) // d was deleted unseen
	s.add(newString(0, "a", "v", 7, 0))
	s.add(newString(0, "large", "v", 2, 0))
	s.cut(changes.Complete | changes.EndsBase) // 9
	s.next.Databases[0].Visible, s.next.Databases[1].Visible = 1, 0
	s.point()

	a := open(t, s)
	a.Filter.Patterns = [][]byte{[]byte("[a-z]*")}
	var read int64
	a.Progress = func(int64, int64) { read++ }
	h, err := a.ReadHistory(t.Context(), time.Time{}, time.Time{}, 20)
	require.NoError(t, err)
	const early = "2 +8 ~0 <0 -0 0:a, 3 +0 ~1 <1 -0 0:large, 4 +0 ~0 <0 -2 0:b"
	require.Equal(t, describeRows(h), early+", 6 +0 ~0 <0 -1 1:f, 7 +0 ~0 <0 -1 0:d, 9 +0 ~2 <0 -0 0:a")
	require.Equal(t, fmt.Sprint(read, h.Keys, h.Expired, h.LastExpired, h.Rows[4].InGap), "9 2 2 {0 silent} true")
	require.Equal(t, Period{h.Largest.Before, h.Largest.Until}, Period{before, after})

	h, err = a.ReadHistory(t.Context(), before.Time(), after.Time(), 20)
	require.NoError(t, err)
	require.Equal(t, describeRows(h), "4 +0 ~0 <0 -2 0:b")
	_, err = a.ReadHistory(t.Context(), time.Time{}, time.UnixMilli(scriptStart), 20)
	require.ErrorIs(t, err, ErrNoPoint)

	a.Filter.Databases = []int{1}
	h, err = a.ReadHistory(t.Context(), time.Time{}, time.Time{}, 20)
	require.NoError(t, err)
	require.Equal(t, describeRows(h), "2 +1 ~0 <0 -0 1:f, 6 +0 ~0 <0 -1 1:f, 9 +2 ~0 <0 -0 1:a")

	a.Filter.Databases = nil
	s.put(7, s.get(7)+"x")
	h, err = a.ReadHistory(t.Context(), time.Time{}, time.Time{}, 20)
	require.ErrorIs(t, err, ErrDamaged)
	require.Equal(t, describeRows(h), early)
}

func TestHistoryNamesEveryBatchOfADeletion(t *testing.T) {
	s := newScript(t)
	s.set(0, "abcdefghijk")
	s.point() // 3
	for _, batch := range []string{"abc", "defg", "hij", "k"} {
		s.next.Time += burstPauseMillis + 2000
		s.addTombstones(0, batch)
		s.point()
	}
	h, err := open(t, s).ReadHistory(t.Context(), time.Time{}, time.Time{}, 1)
	require.NoError(t, err)
	require.Equal(t, h.Largest.Deleted, 4)
	require.Equal(t, describeRows(History{Rows: h.Others}), "5 +0 ~0 <0 -3 0:h, 3 +0 ~0 <0 -3 0:a")
}

func TestHistoryOfTheSample(t *testing.T) {
	store, _ := readSample(t, 1)
	h, err := open(t, store).ReadHistory(t.Context(), time.Time{}, time.Time{}, 1)
	require.NoError(t, err)
	require.Equal(t, h.Rows[0].Deleted, 2) // "flushed" and "deleted"
	require.Equal(t, int(h.Keys), len(strings.Fields(listKeys(t, latest(t, store)))))
}

func TestAnAccidentKeepsItsRowOnABusyStore(t *testing.T) {
	const seconds, accident = 10_000, 3000
	for _, c := range []struct{ churn, deleted int64 }{{0, 3}, {1, 30}, {100, 1000}} {
		var rows []HistoryRow
		random := rand.New(rand.NewPCG(1, 2))
		for i := range int64(seconds) {
			r := HistoryRow{Before: Mark{Segment: i}, Until: Mark{Segment: i + 1}, from: 1000 * i, to: 1000 * (i + 1)}
			r.Changed, r.Deleted = 5000+random.Int64N(5000), c.churn+random.Int64N(c.churn+1)
			if i == accident || i == accident+1 {
				r.Deleted += c.deleted
			}
			rows = append(rows, r)
			if len(rows) == 2*minKeptRows {
				rows = condenseRows(rows, minKeptRows)
			}
			if i == accident-1 {
				require.Equal(t, len(findBursts(rows, 1000*i)), 0)
			}
		}
		largest, others := rankBursts(findBursts(rows, 1000*seconds))
		require.Equal(t, len(others), 0)
		require.Equal(t, [2]int64{largest.Before.Segment, largest.Until.Segment}, [2]int64{accident, accident + 2})
		rows = condenseRows(rows, 5)
		require.Equal(t, slices.ContainsFunc(rows, func(r HistoryRow) bool { return r.Before.Segment == accident }), true)
	}
}
