package testbed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// The system calls that a disk can hold up.
const (
	syncCalls  = "fsync,fdatasync"
	writeCalls = "write,writev,pwrite64,pwritev,fallocate,ftruncate"
)

// CheckCanStallDisks returns why DelaySyncs and FreezeVolume can't work on this machine, or nil.
func CheckCanStallDisks() error {
	_, err := exec.LookPath("strace")
	if err == nil && os.Geteuid() != 0 {
		return errors.New("attaching strace needs root")
	}
	return err
}

// DelaySyncs delays every sync of a process, until release completes those that wait.
func DelaySyncs(ctx context.Context, pid int, delay time.Duration) (release func(), err error) {
	return delayCalls(ctx, pid, syncCalls, delay)
}

// FreezeVolume blocks the writes and syncs of the files that the process has open in its data directory, as a
// snapshot of the volume does, until release is called.
func FreezeVolume(ctx context.Context, p *Program) (release func(), err error) {
	dir, err := filepath.EvalSymlinks(p.Dir)
	if err != nil {
		return nil, err
	}
	descriptors, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", p.Pid()))
	options := []string{"-P", dir}
	for _, descriptor := range descriptors {
		if path, _ := os.Readlink(descriptor); strings.HasPrefix(path, dir+"/") {
			options = append(options, "-P", path)
		}
	}
	return delayCalls(ctx, p.Pid(), writeCalls+","+syncCalls, WaitTimeout, options...)
}

// delayCalls attaches strace, which also works under nosync: a tracer sees a system call before a seccomp filter.
func delayCalls(ctx context.Context, pid int, calls string, delay time.Duration, options ...string) (func(), error) {
	strace := exec.Command("strace", append(options, "-f", "-qq", "-o", os.DevNull, "-p", strconv.Itoa(pid),
		"-e", "trace="+calls, "-e", fmt.Sprintf("inject=%s:delay_enter=%d", calls, delay.Microseconds()))...)
	if err := strace.Start(); err != nil {
		return nil, err
	}
	release := func() {
		_ = strace.Process.Kill()
		_ = strace.Wait()
	}
	tracer := fmt.Sprintf("TracerPid:\t%d\n", strace.Process.Pid)
	err := Until(ctx, WaitTimeout, "strace attaches", func(context.Context) (bool, string) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		for _, thread := range threads {
			status, _ := os.ReadFile(thread)
			if !strings.Contains(string(status), tracer) {
				return false, thread + " is not traced"
			}
		}
		return len(threads) > 0, "the process has ended"
	})
	if err != nil {
		release()
		return nil, err
	}
	return release, nil
}
