package journal

import (
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/kv/placement"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOnlyAnAdoptionResetsTheGeometryOfAnUnusedVolume(t *testing.T) {
	other := placement.New(4, 2, 16)
	for _, c := range []struct {
		row   []byte
		adopt bool
		want  placement.Geometry
	}{
		{rows.MetaKey, true, other},
		{rows.MetaKey, false, testGeometry},
		{[]byte{rows.AppliedRows, 0, 0}, true, testGeometry},
	} {
		fs := vfs.NewMem()
		j := openMem(t, fs)
		require.NoError(t, j.db.Set(append([]byte{corePrefix}, c.row...), nil, pebble.Sync))
		closeNow(t, j)
		j, err := Open("j", Options{FS: fs, Geometry: other, Adopt: c.adopt})
		require.NoError(t, err)
		if got := j.Identity().Geometry; got != c.want {
			t.Errorf("row %q, adopt %v: %v, want %v", c.row, c.adopt, got, c.want)
		}
		closeNow(t, j)
	}
}
