package embed_test

import (
	"os/exec"
	"testing"

	"github.com/distributedstorage/ds/internal/test/difftest"
)

//test:compat
func TestPrometheusConfigurationIsValid(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), difftest.Need(t, "promtool", "prometheus"), "check", "config", "../deploy/prometheus.yml")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
