package testbed

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Children returns the IDs of the processes that this one has started, such as a router's archiver. It needs
// Linux.
func (p *Program) Children() (pids []int) {
	if !p.Running() {
		return nil
	}
	paths, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, path := range paths {
		var pid int
		status, _ := os.ReadFile(path)
		_, err := fmt.Sscanf(path, "/proc/%d/status", &pid)
		if err == nil && strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", p.Pid())) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// trackDescendants returns a file for a new incarnation. Its children inherit the file, so the pipe behind it
// ends when the last of them has exited.
func (p *Program) trackDescendants() (*os.File, error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	p.descendants.Go(func() {
		defer r.Close()
		_, _ = io.Copy(io.Discard, r)
	})
	return w, nil
}

// Close kills the process, and waits for the children of all its incarnations. A killed router's archiver and
// indexer write files for a moment longer, which would fail the removal of its directory.
func (p *Program) Close() {
	p.Kill()
	p.descendants.Wait()
}
