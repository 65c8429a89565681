// Command throttle limits how often the health check of a healthy container runs:
//
//	throttle INTERVAL COMMAND [ARGUMENT...]
//
// Docker Engine 20.10 has no start_interval and waits a full interval before the first check. A short
// interval wastes CPU, and a long one leaves the container "starting" for minutes. Docker never overlaps
// checks, however, so the Compose files set a short interval and throttle sleeps through the rest of
// INTERVAL after a successful check. The first check, and any check after a failure, runs immediately.
//
// It is a separate binary because it stays resident, and a router or server binary would use far more memory.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"time"
)

const (
	// marker has the time of the last successful check as its modification time. /dev/shm is writable in a
	// read-only container, and is empty after every start.
	marker = "/dev/shm/healthy"
	// maxSleep keeps one run well within the health check timeout of one hour.
	maxSleep = 30 * time.Minute
)

func main() {
	if err := run(os.Args[1:], marker, time.Sleep); err != nil {
		fmt.Fprintln(os.Stderr, "throttle:", err)
		os.Exit(1)
	}
}

func run(args []string, marker string, sleep func(time.Duration)) error {
	if len(args) < 2 {
		return fmt.Errorf("got %d arguments, want INTERVAL COMMAND [ARGUMENT...]", len(args))
	}
	interval, err := time.ParseDuration(args[0])
	if err != nil {
		return err
	}
	if info, err := os.Stat(marker); err == nil {
		// The age is negative if the system clock was set back.
		wait := interval - max(time.Since(info.ModTime()), 0)
		sleep(min(wait, maxSleep))
		if wait > maxSleep {
			return nil // no check is due yet, so the last result stands
		}
		_ = os.Remove(marker)
	}
	check := exec.Command(args[1], args[2:]...)
	check.Stdout, check.Stderr = os.Stdout, os.Stderr
	if err := check.Run(); err != nil {
		return err
	}
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		fmt.Fprintln(os.Stderr, "throttle: checks are not throttled:", err) // the container is still healthy
	}
	return nil
}
