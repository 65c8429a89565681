package server

import (
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
)

// Cache warm-up yields to requests. Freeing disk space does not.
func TestMaintenanceDelay(t *testing.T) {
	for _, c := range []struct {
		left     replica.Maintenance
		took     time.Duration
		requests uint64
		rest     time.Duration
	}{
		{replica.NoMaintenance, 0, 0, maintenanceInterval},
		{replica.OptionalMaintenance, time.Millisecond, 1, 0},
		{replica.OptionalMaintenance, time.Millisecond, 100, time.Millisecond},
		{replica.OptionalMaintenance, time.Millisecond, 1_000_000, maxYield},
		{replica.UrgentMaintenance, time.Millisecond, 1_000_000, 0},
		{replica.UrgentMaintenance, 0, 1_000_000, minStepTime},
	} {
		if rest := maintenanceDelay(c.left, c.took, c.requests); rest != c.rest {
			t.Errorf("%+v: got delay %v", c, rest)
		}
	}
}
