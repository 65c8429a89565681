package targets

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// Tick is the unit of processor time in /proc, the same on all of Linux' architectures that Go has.
const Tick = 10 * time.Millisecond

// CPU is the processor time that its processes have used, with their ended children (a redis-server
// rewrites its log in one).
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

// CPUOf is the processor time that one process has used since it was started.
func (p *Target) CPUOf(name string) (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.processes[name].Pid()))
	if err != nil {
		return 0, err
	}
	return processorTime(stat)
}

// processorTime adds up utime, stime, cutime and cstime: see proc_pid_stat(5).
func processorTime(stat []byte) (sum time.Duration, err error) {
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:]) // the name before may have blanks
	if len(fields) < 15 {
		return 0, fmt.Errorf("%q is no /proc/<pid>/stat", stat)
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

// Memory is what its processes hold of the machine's, in bytes, without the pages of files.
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

// Disk is what its files take, in bytes.
func (p *Target) Disk() (int, error) { return testbed.Disk(p.folder) }
