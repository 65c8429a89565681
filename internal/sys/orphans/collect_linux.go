package orphans

import (
	"context"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"syscall"
)

// Collect collects orphans until ctx ends, if this is process 1. The program must start its children with StartChild.
func Collect(ctx context.Context) {
	if os.Getpid() == 1 {
		collectOnSignal(ctx)
	}
}

func collectOnSignal(ctx context.Context) {
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, syscall.SIGCHLD)
	defer signal.Stop(exited)
	for {
		collectExited()
		select {
		case <-ctx.Done():
			return
		case <-exited:
		}
	}
}

func collectExited() {
	children.Lock()
	defer children.Unlock()
	forgetCollectedLocked()
	entries, _ := os.ReadDir("/proc")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err == nil && !slices.Contains(children.ids, pid) {
			_, _ = syscall.Wait4(pid, nil, syscall.WNOHANG, nil) // it fails for the children of others
		}
	}
}
