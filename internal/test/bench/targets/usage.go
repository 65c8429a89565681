package targets

import (
	"time"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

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
func (p *Target) CPUOf(name string) (time.Duration, error) { return p.processes[name].CPUTime() }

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
