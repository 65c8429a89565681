//go:build linux

package main

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/test/bench/targets"
)

// machine names the processors and the system, and tells if the folder is on no disk.
func machine(folder string) string {
	model := runtime.GOARCH
	info, _ := os.ReadFile("/proc/cpuinfo") // it has no name on every processor
	for _, line := range strings.Split(string(info), "\n") {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
		}
	}
	var u unix.Utsname
	_ = unix.Uname(&u) // it can't fail with a pointer that is one
	name := fmt.Sprintf("%d × %s, %s %s", runtime.NumCPU(), model, unix.ByteSliceToString(u.Sysname[:]), unix.ByteSliceToString(u.Release[:]))
	var fs unix.Statfs_t
	if err := unix.Statfs(folder, &fs); err == nil && fs.Type == unix.TMPFS_MAGIC {
		name += ", data in memory (set TMPDIR to a folder on a disk, or syncs cost nothing)"
	}
	return name
}

// reading is what the processors have done up to a moment.
type reading struct {
	at      time.Time
	party   time.Duration
	clients time.Duration // this process
	idle    time.Duration // summed over all processors
}

func read(p *targets.Target) (r reading, err error) {
	r.at = time.Now()
	if r.party, err = p.CPU(); err != nil {
		return r, err
	}
	var own unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &own); err != nil {
		return r, err
	}
	r.clients = time.Duration(own.Utime.Nano() + own.Stime.Nano())
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return r, err
	}
	r.idle, err = idleTime(stat)
	return r, err
}

// idleTime adds up idle and iowait of all processors: see proc_stat(5).
func idleTime(stat []byte) (time.Duration, error) {
	var user, nice, system, idle, waiting int
	if _, err := fmt.Sscanf(string(stat), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &waiting); err != nil {
		return 0, fmt.Errorf("/proc/stat: %w", err)
	}
	return time.Duration(idle+waiting) * targets.Tick, nil
}

// others is the share of the processors that went neither to the party nor to its clients since an
// earlier reading.
func (r reading) others(since reading) float64 {
	whole := r.at.Sub(since.at) * time.Duration(runtime.NumCPU())
	rest := whole - (r.idle - since.idle) - (r.party - since.party) - (r.clients - since.clients)
	return max(0, float64(rest)/float64(whole))
}
