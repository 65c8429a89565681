package idlegc

import "testing"

func TestSchedule(t *testing.T) {
	// An interval is busy (B), or idle without a release (.) or with one (r).
	for name, want := range map[string]string{
		"never busy":      "........",
		"always busy":     "BBBBBBBB",
		"one burst":       ".BBrrrrr...",
		"repeated bursts": "BrrBrrrrr..",
	} {
		var s schedule
		var allocated uint64
		for i, interval := range want {
			if allocated += busyBytes / 2; interval == 'B' {
				allocated += busyBytes
			}
			if got := s.endInterval(allocated); got != (interval == 'r') {
				t.Errorf("%s: release after interval %d of %s: %v", name, i, want, got)
			}
		}
	}
}
