package server

import (
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
)

// Cache warm-up yields to requests. Freeing disk space does not.
func TestTidyRest(t *testing.T) {
	for _, c := range []struct {
		left     replica.Maintenance
		took     time.Duration
		requests uint64
		rest     time.Duration
	}{
		{replica.NoChores, 0, 0, maintenanceInterval},
		{replica.Optional, time.Millisecond, 1, 0},
		{replica.Optional, time.Millisecond, 100, time.Millisecond},
		{replica.Optional, time.Millisecond, 1_000_000, maxYield},
		{replica.Urgent, time.Millisecond, 1_000_000, 0},
		{replica.Urgent, 0, 1_000_000, minStepTime},
	} {
		if rest := maintenanceDelay(c.left, c.took, c.requests); rest != c.rest {
			t.Errorf("%+v: got delay %v", c, rest)
		}
	}
}
