package targets

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Tick is the unit of CPU time in /proc. It is the same on all Linux architectures that Go supports.
const Tick = 10 * time.Millisecond

// CPU returns the CPU time of the target's processes, including exited children, in which redis-server
// rewrites its AOF.
func (p *Target) CPU() (sum time.Duration, err error) {
	for name := range p.processes {
		used, err := p.CPUOf(name)
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// CPUOf returns the CPU time that one process has used since it started.
func (p *Target) CPUOf(name string) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.processes[name].Pid()))
	if err != nil {
		return 0, err
	}
	return processorTime(stat)
}

// processorTime adds up utime, stime, cutime and cstime: see proc_pid_stat(5).
func processorTime(stat []byte) (sum time.Duration, err error) {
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

// Memory returns the resident memory of the target's processes in bytes, excluding file-backed pages.
func (p *Target) Memory() (sum int, err error) {
	for _, program := range p.processes {
		_, resident, shared, err := program.Memory()
		if err != nil {
			return 0, err
		}
		sum += resident - shared
	}
	return sum, nil
}

// Disk returns the size of the target's files, in bytes.
func (p *Target) Disk() (int, error) { return testbed.DiskUsage(p.folder) }
