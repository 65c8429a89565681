package archive

import (
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestSizeAndGrowth(t *testing.T) {
	const perDay, last = 1440, 3500
	store := new(memoryStore)
	var total, lastDay int64
	for n := int64(1); n <= last; n++ {
		mark := Mark{n, scriptStart + n*dayMillis/perDay}
		content := (&header{Mark: mark, Point: mark}).seal()
		store.put(n, string(content))
		total += int64(len(content))
		if n > last-perDay {
			lastDay += int64(len(content))
		}
	}
	a, known := open(t, store), directorySizes{}
	var meter sizeMeter
	expect := func(wantBytes, wantGrowth int64) {
		t.Helper()
		before := meter
		listing, err := a.measureSize(t.Context(), known)
		require.NoError(t, err)
		meter.addUploaded(a.newest, 7) // during the listing
		meter.correct(before, listing)
		bytes, growth := meter.read()
		require.Equal(t, bytes, wantBytes+7)
		require.Equal(t, growth, wantGrowth+7)
		files, fileGrowth := meter.readFiles()
		require.Equal(t, files, last-a.first+1)
		require.Equal(t, fileGrowth, perDay)
	}
	expect(total, lastDay)
	for n := int64(1); n < 1500; n++ {
		total -= int64(len(store.get(n)))
	}
	require.NoError(t, a.deleteBefore(t.Context(), 1500))
	expect(total, lastDay)
	require.Equal(t, len(known), 1)
}
