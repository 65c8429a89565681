package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestOverrideFileStopsOnlyARouterWithoutPassword(t *testing.T) {
	for _, name := range overrideFiles {
		dir := t.TempDir()
		start := func(args ...string) error {
			_, err := router(t, append(args, "--compose-dir="+dir)...)
			return err
		}
		require.ErrorContains(t, start(), "can't see the project's files")
		require.NoError(t, os.WriteFile(filepath.Join(dir, "docker-compose.yml"), nil, 0o600))
		require.NoError(t, start())
		require.NoError(t, os.Symlink("elsewhere", filepath.Join(dir, name)))
		require.ErrorContains(t, start(), "the project has "+name)
		require.NoError(t, start("--requirepass=word"))
	}
}
