package testbed

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Programs returns the routers, then the servers.
func (s *Processes) Programs() []*Program { return slices.Concat(s.Routers, s.Servers) }

// CheckRunning returns an error with the last log lines of each process that has exited.
func (s *Processes) CheckRunning() (err error) {
	for _, p := range s.Programs() {
		if !p.Running() {
			err = errors.Join(err, fmt.Errorf("%s has exited:\n%s", p.Name, p.Tail(5)))
		}
	}
	return err
}

// SaveLogs writes the retained log of each process to a file in dir.
func (s *Processes) SaveLogs(dir string) error {
	err := os.MkdirAll(dir, 0o755)
	for _, p := range s.Programs() {
		if p.log != nil {
			text := strings.Join(p.Log(), "\n") + "\n"
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, p.Name+".log"), []byte(text), 0o644))
		}
	}
	return err
}

// Flag returns the value of one of the program's flags, such as "--ops", or "" if it has no such flag.
func (p *Program) Flag(name string) string {
	for i := len(p.Args) - 2; i >= 0; i-- { // the last value wins
		if p.Args[i] == name {
			return p.Args[i+1]
		}
	}
	return ""
}

// SetFlag changes the value of one of the program's flags, from its next start.
func (p *Program) SetFlag(name, value string) { p.Args[slices.Index(p.Args, name)+1] = value }

// PeakMemory returns the peak resident memory of the process, in bytes.
func (p *Program) PeakMemory() (int, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Pid()))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	if _, err := fmt.Sscan(rest, &kib); err != nil {
		return 0, fmt.Errorf("reading the peak memory of %s: %w", p.Name, err)
	}
	return kib << 10, nil
}
