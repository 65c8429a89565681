//go:build unix

package respserver

import (
	"runtime"
	"syscall"
	"time"
)

// usage is the processor time of the process in seconds, and the most memory it ever had, in bytes.
func usage() (system, user float64, peak int64) {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0, 0, 0
	}
	seconds := func(t syscall.Timeval) float64 { return time.Duration(t.Nano()).Seconds() }
	peak = int64(u.Maxrss) // kilobytes, but on a Mac
	if runtime.GOOS != "darwin" {
		peak <<= 10
	}
	return seconds(u.Stime), seconds(u.Utime), peak
}
