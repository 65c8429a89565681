package children

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/orphans"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

// indexerProcess is a started indexer.
type indexerProcess struct {
	conn    net.Conn // the router's end of its link
	stop    func()   // asks it to save its rows and exit
	kill    func()
	exited  chan struct{}
	exitErr error // set before exited is closed
}

// indexerLauncher starts a process, whose connections to the store go to serve.
type indexerLauncher func(serve func(net.Conn)) (*indexerProcess, error)

// launchDsctlIndexer returns the launcher of "dsctl indexer".
func launchDsctlIndexer(env Env) indexerLauncher {
	rowsFile := filepath.Join(env.Data, config.SearchRowsFile)
	args := []string{"indexer", "--memory=" + strconv.FormatInt(env.SearchMemory, 10), "--file=" + rowsFile}
	return func(serve func(net.Conn)) (*indexerProcess, error) {
		ctx, stop := context.WithCancel(context.Background())
		cmd, release, err := env.childCommand(ctx, serve, args...)
		if err != nil {
			stop()
			return nil, err
		}
		cmd.WaitDelay = 0 // the supervisor kills it
		conn, output, err := startWithLink(cmd)
		if err != nil {
			stop()
			release()
			return nil, err
		}
		p := &indexerProcess{conn: conn, stop: stop, kill: func() { _ = cmd.Process.Kill() }, exited: make(chan struct{})}
		go func() {
			defer close(p.exited)
			defer release()
			p.exitErr = explainExit(awaitChild(cmd, output, env.Log, "indexer"))
		}()
		return p, nil
	}
}

// startWithLink starts cmd with the socket for indexerlink.Inherit. It returns the other end, and all that cmd prints.
func startWithLink(cmd *exec.Cmd) (conn net.Conn, output io.Reader, err error) {
	conn, inherited, err := endpoint.SocketPair()
	if err != nil {
		return nil, nil, err
	}
	defer inherited.Close()
	cmd.ExtraFiles[0] = inherited
	output, err = cmd.StdoutPipe()
	if err == nil {
		cmd.Stderr = cmd.Stdout
		err = orphans.StartChild(cmd)
	}
	if err != nil {
		return nil, nil, errors.Join(err, conn.Close())
	}
	return conn, output, nil
}

// explainExit words the result of awaitChild for clients and the status. It is nil if the process has left no reason.
func explainExit(err error) error {
	exit, hasStatus := errors.AsType[*exec.ExitError](err)
	switch {
	case errors.Is(err, context.Canceled):
		return nil
	case hasStatus && !exit.Exited():
		return fmt.Errorf("its process has ended (%w), perhaps for lack of memory", err)
	case hasStatus:
		return fmt.Errorf("its process has ended (%w): see the router's log", err)
	}
	return err
}
