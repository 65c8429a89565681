package testbed

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

// stopTimeout is above the 10 s that a program may take for an orderly stop.
const stopTimeout = 20 * time.Second

// Program is a router, a server, or what they are compared with. It lives and dies several times on
// the same folder.
type Program struct {
	Name   string
	Binary string
	Args   []string // without the folder
	Dir    string   // of the volume; empty = it has none

	log   *lines
	mark  int // where the log of this life begins
	cmd   *exec.Cmd
	out   *os.File      // what it writes
	ended chan struct{} // closed when this life is over; err is set
	err   error
}

// Start begins a life.
func (p *Program) Start() error {
	if p.log == nil {
		p.log = newLines()
	}
	if p.Running() {
		return fmt.Errorf("%s runs already", p.Name)
	}
	p.cmd = exec.Command(p.Binary, p.Args...)
	if p.Dir != "" {
		p.cmd.Args = append(p.cmd.Args, "--data", p.Dir)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return err
	}
	p.cmd.Stdout, p.cmd.Stderr = w, w
	p.mark = p.log.mark()
	err = p.cmd.Start()
	w.Close()
	if err != nil {
		r.Close()
		return err
	}
	p.out, p.ended, p.err = r, make(chan struct{}), nil
	go p.attend(p.cmd, r, p.ended)
	return nil
}

func (p *Program) attend(cmd *exec.Cmd, r *os.File, ended chan struct{}) {
	p.log.read(r)
	r.Close()
	p.err = cmd.Wait()
	close(ended)
}

// Running reports whether the program is alive, be it frozen.
func (p *Program) Running() bool {
	if p.ended == nil {
		return false
	}
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// Ended is closed when this life is over.
func (p *Program) Ended() <-chan struct{} { return p.ended }

// Pid is the process of this life.
func (p *Program) Pid() int { return p.cmd.Process.Pid }

// Memory is what the process has, in bytes: its address space, what of it is resident, and what of that
// are pages of files, which the system takes back as it likes.
func (p *Program) Memory() (size, resident, shared int, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", p.Pid()))
	if err == nil {
		_, err = fmt.Sscan(string(text), &size, &resident, &shared)
	}
	page := os.Getpagesize()
	return size * page, resident * page, shared * page, err
}

// Disk is what the files in a folder take, in bytes.
func Disk(folder string) (sum int, err error) {
	err = filepath.WalkDir(folder, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			var info fs.FileInfo
			if info, err = e.Info(); err == nil {
				sum += int(info.Sys().(*syscall.Stat_t).Blocks) * 512
			}
		}
		if errors.Is(err, fs.ErrNotExist) { // removed meanwhile
			return nil
		}
		return err
	})
	return sum, err
}

// Signal sends it one; with SIGSTOP it is frozen until SIGCONT.
func (p *Program) Signal(s syscall.Signal) error { return p.cmd.Process.Signal(s) }

// Unread reads its log no more, as a journald that restarts: the next line meets a broken pipe.
func (p *Program) Unread() { _ = p.out.Close() }

// Kill is kill -9. Nothing happens to one that is dead.
func (p *Program) Kill() {
	if p.Running() {
		_ = p.Signal(syscall.SIGKILL)
		<-p.ended
	}
}

// Stop asks the program to end. The error says that it did not end in order.
func (p *Program) Stop() error {
	if !p.Running() {
		return nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	select {
	case <-p.ended:
	case <-time.After(stopTimeout):
		p.Kill()
		return fmt.Errorf("%s did not stop within %v", p.Name, stopTimeout)
	}
	if p.err != nil {
		return fmt.Errorf("%s stopped with: %w", p.Name, p.err)
	}
	return nil
}

// Mark is the place in its log up to which it has written.
func (p *Program) Mark() int { return p.log.mark() }

// Log is the last thousands of lines of its log, over all its lives.
func (p *Program) Log() []string { return p.log.lines() }

// Says waits for a line of this life's log that holds the text.
func (p *Program) Says(ctx context.Context, text string) (string, error) {
	return p.SaysAfter(ctx, p.mark, text)
}

// SaysAfter waits for a line behind the mark that holds the text.
func (p *Program) SaysAfter(ctx context.Context, mark int, text string) (string, error) {
	line, err := p.log.find(ctx, mark, text, p.ended)
	if err != nil {
		return "", fmt.Errorf("%s has not said %q: %w; its last lines:\n%s", p.Name, text, err, p.log.tail(5))
	}
	return line, nil
}

// Tail is the last lines of its log.
func (p *Program) Tail(n int) string {
	if p.log == nil {
		return ""
	}
	return p.log.tail(n)
}
