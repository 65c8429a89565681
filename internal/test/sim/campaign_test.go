package sim_test

import (
	"runtime"
	"testing"

	"github.com/distributedstorage/ds/internal/test/sim/campaign"
)

// TestHistories runs a short campaign of random histories.
func TestHistories(t *testing.T) {
	totals := campaign.Options{First: 10_000, Seeds: 100, Workers: runtime.GOMAXPROCS(0)}.Run()
	for _, f := range totals.Failures {
		t.Error(campaign.Report(f))
	}
}
