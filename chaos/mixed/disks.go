package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/distributedstorage/ds/internal/test/testbed"
)

// This file injects disk faults: slow syncs, hung syncs and full volumes.

// delaySyncs uses strace to delay every sync of a process. Killing strace releases the syncs at once.
func (r *run) delaySyncs(ctx context.Context, f fault, n *node) error {
	pid, err := r.findPid(n)
	if err != nil {
		return err
	}
	defer r.count(&n.faults)()
	strace := exec.Command("strace", "-f", "-qq", "-o", os.DevNull, "-p", strconv.Itoa(pid), "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprintf("inject=fsync,fdatasync:delay_enter=%d", f.delay.Microseconds()))
	if err := strace.Start(); err != nil {
		return err
	}
	defer func() { _ = strace.Process.Kill(); _ = strace.Wait() }()
	tracer := fmt.Sprintf("TracerPid:\t%d\n", strace.Process.Pid)
	err = testbed.Until(ctx, livenessLimit, "strace attaches", func(context.Context) (bool, string) {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		return strings.Contains(string(status), tracer), "not traced"
	})
	if err == nil {
		r.hold(ctx, f, fmt.Sprintf("%s, %v per sync", n.Name, f.delay))
	}
	return err
}

// fillDisk takes all the free space of a volume, as another program on the same disk would.
func (r *run) fillDisk(ctx context.Context, f fault, n *node) error {
	if !n.mounted {
		return errors.New("the volume is not a tmpfs")
	}
	defer r.count(&n.faults)()
	defer r.count(&r.fullDisks)()
	r.allowExit(n, true)
	filler := filepath.Join(n.volume, "filler")
	defer os.Remove(filler)
	var taken uint64
	for range 20 { // the process writes and frees meanwhile
		var disk syscall.Statfs_t
		if err := syscall.Statfs(n.volume, &disk); err != nil {
			return err
		}
		free := disk.Bavail * uint64(disk.Bsize)
		if free == 0 {
			r.hold(ctx, f, n.Name)
			return nil
		}
		if free > 32<<20 {
			free -= 16 << 20 // a request that is too large fails as a whole
		}
		if runTool("fallocate", "--offset", fmt.Sprint(taken), "--length", fmt.Sprint(free), filler) == nil {
			taken += free
		}
	}
	return errors.New("the disk did not fill up")
}
