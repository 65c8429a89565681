package deploy_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestTiersCoverEveryPackageAndReportEveryFailure(t *testing.T) {
	require.SkipInQuickRun(t, "starts a shell")
	if _, err := os.Stat("../.git"); os.IsNotExist(err) {
		t.Skip("needs a Git checkout to list the files")
	}
	if out, err := exec.CommandContext(t.Context(), "bash", "testdata/tiers.sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
