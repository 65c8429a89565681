package main

import (
	"path/filepath"
	"testing"
	"time"
)

func TestSleepsOnlyAfterSuccess(t *testing.T) {
	marker := filepath.Join(t.TempDir(), "healthy")
	for _, step := range []struct {
		name  string
		args  []string
		sleep time.Duration
		ok    bool
	}{
		{"failure during startup", []string{"5m", "false"}, 0, false},
		{"first success", []string{"5m", "true"}, 0, true},
		{"second success", []string{"5m", "true"}, 5 * time.Minute, true},
		{"interval above the timeout", []string{"2h", "false"}, maxSleep, true},
		{"failure", []string{"5m", "false"}, 5 * time.Minute, false},
		{"recovery", []string{"5m", "true"}, 0, true},
		{"invalid interval", []string{"soon", "true"}, 0, false},
		{"no command", []string{"5m"}, 0, false},
	} {
		var slept time.Duration
		err := run(step.args, marker, func(d time.Duration) { slept += d })
		if (err == nil) != step.ok || (slept-step.sleep).Abs() > time.Minute {
			t.Errorf("%s: slept %v, error %v; want %v, success %t", step.name, slept, err, step.sleep, step.ok)
		}
	}
}
