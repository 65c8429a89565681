package testbed

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// stopTimeout exceeds the 10 s that a process may take to shut down gracefully.
const stopTimeout = 20 * time.Second

// Program controls a router, server or reference process. It can be restarted on the same data directory.
type Program struct {
	Name   string
	Binary string
	Args   []string // without --data
	Env    []string // additional environment variables
	Dir    string   // data directory; empty for none

	log      *logBuffer
	logStart int // log position at which this incarnation began
	cmd      *exec.Cmd
	out      *os.File      // read end of the stdout and stderr pipe
	exited   chan struct{} // closed when this incarnation has exited and err is set
	err      error
	// descendants counts the incarnations of which a process still runs: see trackDescendants.
	descendants sync.WaitGroup
}

// Start starts a new incarnation of the process.
func (p *Program) Start() error {
	if p.log == nil {
		p.log = newLogBuffer()
	}
	if p.Running() {
		return fmt.Errorf("%s is already running", p.Name)
	}
	p.cmd = exec.Command(p.Binary, p.Args...)
	// A GOGC that was raised for the compiler would multiply the memory that tests measure.
	p.cmd.Env = slices.Concat(os.Environ(), []string{"GOGC="}, p.Env)
	if p.Dir != "" {
		p.cmd.Args = append(p.cmd.Args, "--data", p.Dir)
	}
	inherited, err := p.trackDescendants()
	if err != nil {
		return err
	}
	defer inherited.Close()
	// A router's children would not inherit descriptors 3 and 4, which are an indexer's link and the child's program.
	p.cmd.ExtraFiles = []*os.File{nil, nil, inherited}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	p.cmd.Stdout, p.cmd.Stderr = w, w
	p.logStart = p.log.position()
	err = p.cmd.Start()
	w.Close()
	if err != nil {
		r.Close()
		return err
	}
	p.out, p.exited, p.err = r, make(chan struct{}), nil
	go p.readLogAndWait(p.cmd, r, p.exited)
	return nil
}

func (p *Program) readLogAndWait(cmd *exec.Cmd, r *os.File, ended chan struct{}) {
	p.log.read(r)
	r.Close()
	p.err = cmd.Wait()
	close(ended)
}

// Running reports whether the process is alive. A paused process counts as alive.
func (p *Program) Running() bool {
	if p.exited == nil {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// Exited returns a channel that is closed when the current incarnation exits.
func (p *Program) Exited() <-chan struct{} { return p.exited }

// Pid returns the process ID of the current incarnation.
func (p *Program) Pid() int { return p.cmd.Process.Pid }

// Memory returns the virtual size, resident size and file-backed (reclaimable) resident size of the
// process, in bytes.
func (p *Program) Memory() (size, resident, shared int, err error) { return ReadMemory(p.Pid()) }

// ReadMemory is like Program.Memory, for any process.
func ReadMemory(pid int) (size, resident, shared int, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err == nil {
		_, err = fmt.Sscan(string(text), &size, &resident, &shared)
	}
	page := os.Getpagesize()
	return size * page, resident * page, shared * page, err
}

// DiskUsage returns the bytes allocated to the files below a directory.
func DiskUsage(folder string) (sum int, err error) {
	err = filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				sum += int(info.Sys().(*syscall.Stat_t).Blocks) * 512
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // removed concurrently
			return nil
		}
		return err
	})
	return sum, err
}

// Signal sends a signal to the process.
func (p *Program) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// CloseLogPipe stops reading the log, like a journald restart. The process gets EPIPE on its next log line.
func (p *Program) CloseLogPipe() { _ = p.out.Close() }

// Kill sends SIGKILL and waits for the exit. It does nothing if the process is not running.
func (p *Program) Kill() {
	if p.Running() {
		_ = p.Signal(syscall.SIGKILL)
		<-p.exited
	}
}

// Stop sends SIGTERM and waits. It returns an error unless the process exits cleanly and in time.
func (p *Program) Stop() error {
	if !p.Running() {
		return nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	ctx, cancel := WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	select {
	case <-p.exited:
	case <-ctx.Done():
		p.Kill()
		return fmt.Errorf("%s did not stop within %v", p.Name, stopTimeout)
	}
	if p.err != nil {
		return fmt.Errorf("%s stopped with: %w", p.Name, p.err)
	}
	return nil
}

// LogPosition returns the current end of the log, for WaitForLogAfter.
func (p *Program) LogPosition() int { return p.log.position() }

// Log returns the last few thousand log lines, across restarts.
func (p *Program) Log() []string { return p.log.lines() }

// WaitForLog waits until the current incarnation has logged a line that contains text, and returns the
// line. It gives up after WaitTimeout.
func (p *Program) WaitForLog(ctx context.Context, text string) (string, error) {
	return p.WaitForLogAfter(ctx, p.logStart, text)
}

// WaitForLogAfter is like WaitForLog, but searches from a LogPosition.
func (p *Program) WaitForLogAfter(ctx context.Context, mark int, text string) (string, error) {
	ctx, cancel := WithTimeout(ctx, WaitTimeout)
	defer cancel()
	line, err := p.log.waitFor(ctx, mark, text, p.exited)
	if err != nil {
		return "", fmt.Errorf("%s has not logged %q: %w; its last lines:\n%s", p.Name, text, err, p.log.tail(5))
	}
	return line, nil
}

// Tail returns the last n log lines.
func (p *Program) Tail(n int) string {
	if p.log == nil {
		return ""
	}
	return p.log.tail(n)
}
