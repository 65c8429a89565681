package deploy_test

import (
	"os/exec"
	"testing"
)

func TestTiersCoverEveryPackageAndReportEveryFailure(t *testing.T) {
	if out, err := exec.CommandContext(t.Context(), "bash", "testdata/tiers.sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
