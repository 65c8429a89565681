package testbed

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"
)

// Tick is the unit of CPU time in /proc. It is the same on all Linux architectures that Go supports.
const Tick = 10 * time.Millisecond

// CPUTime returns the CPU time that the process and its exited children have used. It needs Linux.
func (p *Program) CPUTime() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid()))
	if err != nil {
		return 0, err
	}
	return parseCPUTime(stat)
}

// parseCPUTime adds up utime, stime, cutime and cstime: see proc_pid_stat(5).
func parseCPUTime(stat []byte) (sum time.Duration, err error) {
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the command name may contain spaces
	if len(fields) < 15 {
		return 0, fmt.Errorf("cannot parse /proc/<pid>/stat: %q", stat)
	}
	for _, f := range fields[11:15] {
		n, err := strconv.Atoi(string(f))
		if err != nil {
			return 0, err
		}
		sum += time.Duration(n) * Tick
	}
	return sum, nil
}
