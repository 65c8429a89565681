//go:build unix

package respserver

import (
	"runtime"
	"syscall"
	"time"
)

// resourceUsage returns the process's CPU times in seconds, and its peak resident memory in bytes.
func resourceUsage() (system, user float64, peak int64) {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0, 0, 0
	}
	seconds := func(t syscall.Timeval) float64 { return time.Duration(t.Nano()).Seconds() }
	peak = int64(u.Maxrss) // KiB, except on macOS
	if runtime.GOOS != "darwin" {
		peak <<= 10
	}
	return seconds(u.Stime), seconds(u.Utime), peak
}
