package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestZoneFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "zone")
	_, err := router(t, "--zone-file", file)
	wantErrors(t, err, []string{"--zone-file (DS_ZONE_FILE): open " + file})
	require.NoError(t, os.WriteFile(file, []byte("rack-1\n"), 0o600))
	if r, err := router(t, "--zone-file", file); err != nil || r.Zone != "rack-1" {
		t.Errorf("the zone is %q, %v", r.Zone, err)
	}
	_, err = router(t, "--zone-file", file, "--zone=rack-2")
	wantErrors(t, err, []string{"conflicts with --zone"})
}
