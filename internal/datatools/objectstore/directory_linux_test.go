package objectstore_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/test/require"
)

func TestRootWritesForTheOwnerOfTheDirectory(t *testing.T) {
	const user, group = 999, 998
	dir := t.TempDir()
	if err := os.Chown(dir, user, group); err != nil {
		t.Skip("the test needs root:", err)
	}
	s := objectstore.NewDirectory(dir)
	require.NoError(t, s.Create(t.Context(), "a/b/created", strings.NewReader("1")))
	require.NoError(t, s.Put(t.Context(), "put", strings.NewReader("2")))
	for _, name := range []string{"a", "a/b", "a/b/created", "put"} {
		var status syscall.Stat_t
		require.NoError(t, syscall.Stat(filepath.Join(dir, name), &status))
		if status.Uid != user || status.Gid != group {
			t.Errorf("%s belongs to %d:%d", name, status.Uid, status.Gid)
		}
	}
}
