package deploy_test

import (
	"os"
	"os/exec"
	"testing"
)

func TestTiersCoverEveryPackageAndReportEveryFailure(t *testing.T) {
	if _, err := os.Stat("../.git"); os.IsNotExist(err) {
		t.Skip("needs a Git checkout to list the files")
	}
	if out, err := exec.CommandContext(t.Context(), "bash", "testdata/tiers.sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
