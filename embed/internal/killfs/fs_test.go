package killfs_test

import (
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/distributedstorage/ds/embed/internal/killfs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// A store that is killed, closed and reopened contains the writes from before Kill and none from after.
func TestKilledStore(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	fs := killfs.New()
	db := open(t, dir, fs)
	require.NoError(t, db.Set([]byte("synced"), nil, pebble.Sync))
	require.NoError(t, db.Set([]byte("before"), nil, pebble.NoSync))
	require.NoError(t, db.LogData(nil, pebble.Sync))
	fs.Kill()
	require.NoError(t, db.Set([]byte("after"), nil, pebble.Sync))
	require.NoError(t, db.Flush())
	require.NoError(t, db.Close())

	db = open(t, dir, killfs.New())
	for key, want := range map[string]error{"synced": nil, "before": nil, "after": pebble.ErrNotFound} {
		_, closer, err := db.Get([]byte(key))
		if err != want {
			t.Errorf("%s: %v, want %v", key, err, want)
		}
		if err == nil {
			require.NoError(t, closer.Close())
		}
	}
	require.NoError(t, db.Close())
}

func open(t *testing.T, dir string, fs *killfs.FS) *pebble.DB {
	t.Helper()
	db, err := pebble.Open(dir, &pebble.Options{FS: fs})
	require.NoError(t, err)
	return db
}
