package server

import (
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
)

// Copies of values give way to requests. Room on the disk does not.
func TestTidyRest(t *testing.T) {
	for _, c := range []struct {
		left     replica.Maintenance
		took     time.Duration
		requests uint64
		rest     time.Duration
	}{
		{replica.NoChores, 0, 0, tidyEvery},
		{replica.Optional, time.Millisecond, 1, 0},
		{replica.Optional, time.Millisecond, 100, time.Millisecond},
		{replica.Optional, time.Millisecond, 1_000_000, yieldMost},
		{replica.Urgent, time.Millisecond, 1_000_000, 0},
		{replica.Urgent, 0, 1_000_000, tidyPause},
	} {
		if rest := tidyRest(c.left, c.took, c.requests); rest != c.rest {
			t.Errorf("%+v: it rests %v", c, rest)
		}
	}
}
