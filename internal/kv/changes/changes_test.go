package changes

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

// TestCutKeepsItsFormat: dsctl and the router may be of different releases.
func TestCutKeepsItsFormat(t *testing.T) {
	want := &Cut{Complete | HasLibraries, 300, 5, -1, []byte("p"), []Database{{9, 1}, {0, 0}}, []string{"lua"}, nil}
	b := want.Append(nil)
	require.Equal(t, fmt.Sprintf("%x", b), "631a00000011ac0205ffffffffffffffffff010170020901000001036c7561")
	if got, n, err := Decode(b, nil); err != nil || n != len(b) || !reflect.DeepEqual(got, want) {
		t.Error(got, n, err)
	}
	for end := range b {
		if _, n, err := Decode(b[:end], nil); n != 0 || err != nil {
			t.Errorf("the first %d bytes: %d, %v", end, n, err)
		}
	}
	for b[1] > 0 {
		b[1]--
		if _, _, err := Decode(b, nil); err != ErrMalformed {
			t.Errorf("a length of %d: %v", b[1], err)
		}
	}
}

func TestCutCarriesDeletionCounts(t *testing.T) {
	got, _, err := Decode((&Cut{Deleted: []uint64{0, 300}}).Append(nil), nil)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(got.Deleted), "[0 300]")
}
