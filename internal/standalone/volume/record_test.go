package volume

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/test/require"
)

// The indexer may save its rows after the record of a clean stop. That must not look like a run of another store.
func TestSavedRowsLeaveTheRecordValid(t *testing.T) {
	var s config.Standalone
	s.Data = t.TempDir()
	v := locateFiles(host, &s)
	require.NoError(t, os.Mkdir(v.router, 0o700))
	stopped := v.sumNames(v.router)
	for _, name := range []string{config.SearchRowsFile, config.SearchRowsFile + ".tmp", "OPTIONS-000009"} {
		require.Equal(t, v.sumNames(v.router), stopped)
		require.NoError(t, os.WriteFile(filepath.Join(v.router, name), nil, 0o600))
	}
	require.Equal(t, v.sumNames(v.router) == stopped, false)
}
