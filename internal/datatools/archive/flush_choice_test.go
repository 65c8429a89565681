package archive

import (
	"errors"
	"fmt"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/changes"
	"github.com/distributedstorage/ds/internal/test/require"
)

// expectFlushes checks the flush that FindFlush chooses, or the candidates that it offers.
func expectFlushes(t *testing.T, a *Archive, want ...Mark) FlushChoice {
	t.Helper()
	c, err := a.FindFlush(t.Context())
	candidates, isAmbiguous := errors.AsType[AmbiguousFlushes](err)
	var got []Mark
	for _, candidate := range candidates {
		got = append(got, candidate.Before)
	}
	if !isAmbiguous {
		require.NoError(t, err)
		got = []Mark{c.Before}
	}
	require.Equal(t, fmt.Sprint(got, isAmbiguous), fmt.Sprint(want, len(want) > 1))
	return c
}

func TestFlushChoice(t *testing.T) {
	s := newScript(t)
	_, err := open(t, s).FindFlush(t.Context())
	require.ErrorIs(t, err, ErrNoPoint)

	s.next.Databases[0].Visible, s.next.Databases[1].Visible = 1, 0
	s.set(0, "abcdef")
	s.set(1, "abcdefghij")
	accident := s.flush(0)
	require.Equal(t, expectFlushes(t, open(t, s), accident).Pending, true)
	s.next.Time -= 1000
	again := s.flush(0)
	require.Equal(t, again.At, accident.At+1)
	s.set(0, "ab") // the first point has these too
	s.flush(0)
	s.point()
	require.Equal(t, len(expectFlushes(t, open(t, s), accident).Later), 1)

	s.set(0, "abcde") // f is still missing
	refilled := s.flush(0)
	s.point()
	expectFlushes(t, open(t, s), accident, refilled)

	s.next.Time += 2 * flushWindow.Milliseconds()
	s.set(0, "z")
	accident = s.point()
	s.flushUnseen(0)
	s.cut(changes.Opens)
	s.point()
	require.Equal(t, expectFlushes(t, open(t, s), accident).InGap, true)
}

func TestFlushChoiceIgnoresAnUndoneFlush(t *testing.T) {
	s := newScript(t)
	s.set(0, "abcdef")
	s.next.Last++
	s.add(newString(0, "lock", "v", s.next.Last, s.next.Time+2000))
	s.flush(0)
	s.set(0, "abcde")
	s.next.Last++
	finished := newString(0, "f", "", s.next.Last, 0) // restored and deleted within one segment
	finished.Head.Kind = kv.Tombstone
	finished.Head.Checksum = kv.Checksum(kv.Tombstone, 0, nil)
	s.add(finished)
	for range 4 { // clients have deleted all keys but one before these bases
		s.cut(changes.Complete | changes.BeginsBase)
		s.set(0, "a")
		s.cut(changes.Complete | changes.EndsBase)
	}
	accident := s.flush(0)
	s.point()
	expectFlushes(t, open(t, s), accident)
}

func TestFlushChoiceFollowsTheFilter(t *testing.T) {
	s := newScript(t)
	s.set(0, "x")
	s.set(1, "abcdefghij")
	routine := s.flush(1)
	s.set(0, "y")
	accident := s.flush(0)
	s.point()
	a := open(t, s)
	expectFlushes(t, a, routine, accident)
	a.Filter.Databases = []int{0}
	expectFlushes(t, a, accident)
	a.Filter.Databases, a.Filter.Patterns = nil, [][]byte{[]byte("a")}
	expectFlushes(t, a, routine)
	a.Filter.Databases = []int{2}
	_, err := a.FindFlush(t.Context())
	require.ErrorIs(t, err, ErrNoPoint)
}

func TestFlushChoiceBehindTheStore(t *testing.T) {
	s := newScript(t)
	find := func() (FlushChoice, error) {
		a := open(t, s)
		a.Behind = true
		return a.FindFlush(t.Context())
	}
	s.set(0, "abc")
	old := s.flush(0)
	s.point()
	c, err := find() // a later flush would have had nothing to delete
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(c.Before, c.Later), fmt.Sprint(old, " []"))
	s.set(0, "abc")
	newest := s.point()
	_, err = find()
	require.ErrorContains(t, err, "behind the store", newest.String(), old.String())
}
