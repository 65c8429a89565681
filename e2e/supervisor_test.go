package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// runVariable passes the run's ID from the supervisor to the tests.
const runVariable = "TEST_E2E_RUN"

// runID must be part of the name or of a label of every Docker object that a test creates.
var runID = os.Getenv(runVariable)

// newName returns a unique name for a Docker object of this run.
func newName() string { return fmt.Sprintf("%s-%08x", runID, rand.Uint32()) }

// superviseTests runs the tests in a child process, and then removes the processes, Docker objects and temporary files
// that they have left. t.Cleanup does not run after a timeout, a signal, or a panic in another goroutine.
func superviseTests() error {
	// The handlers stay in place, so that neither a second signal nor a closed stdout ends the cleanup.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT)
	defer stop()
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	id := fmt.Sprintf("ds-e2e-%010x", rand.Uint64N(1<<40))
	dir := filepath.Join(os.TempDir(), id)
	err := os.Mkdir(dir, 0o700)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	tests := exec.CommandContext(watchParent(ctx), os.Args[0], os.Args[1:]...)
	tests.Env = append(os.Environ(), runVariable+"="+id, "TMPDIR="+dir)
	tests.Stdin, tests.Stdout, tests.Stderr = os.Stdin, os.Stdout, os.Stderr
	// A session also contains the descendants that start their own process group.
	tests.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = tests.Start()
	if err != nil {
		return err
	}
	testsErr := tests.Wait()
	killErr := killSession(tests.Process.Pid)
	if testsErr != nil {
		fmt.Fprintln(os.Stderr, "removing the Docker objects of", id)
		load.Sleep(context.Background(), engineDelay)
	}
	removeErr := removeObjects(id)
	swarmErr := restoreSwarm(id, dir)
	return errors.Join(testsErr, killErr, removeErr, swarmErr)
}

// watchParent returns a context that ends when the parent process exits. go test does not forward SIGTERM.
func watchParent(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	parent := os.Getppid()
	go func() {
		defer cancel()
		for ctx.Err() == nil && os.Getppid() == parent {
			load.Sleep(ctx, testbed.ClockPoll)
		}
	}()
	return ctx
}

// killSession kills the processes of a session, and waits until they have exited.
func killSession(session int) error {
	return testbed.Until(context.Background(), waitTimeout, "the tests' processes have exited", func(context.Context) (bool, string) {
		pids, err := listSession(session)
		for _, pid := range pids {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have exited
		}
		return err == nil && len(pids) == 0, fmt.Sprint(pids, err)
	})
}

// listSession returns the IDs of a session's processes, without zombies.
func listSession(session int) (pids []int, err error) {
	table, err := readOutput(waitTimeout, "ps", "-A", "-o", "pid=", "-o", "stat=")
	if err != nil {
		return nil, err
	}
	for row := range strings.Lines(table) {
		var pid int
		var state string
		_, err := fmt.Sscan(row, &pid, &state)
		if err != nil {
			return nil, fmt.Errorf("ps prints %q: %w", row, err)
		}
		sid, err := unix.Getsid(pid)
		if err == nil && sid == session && !strings.HasPrefix(state, "Z") {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}
