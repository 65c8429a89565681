// Command dsctl is the command-line tool for operators. It inspects, resizes, backs up and migrates a
// store, and can run a development cluster in one process. Under the names of Redis' programs, which the
// one-container image links to it, it takes their arguments.
//
//test:slowrace
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/redis/go-redis/v9/logging"

	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/standalone/image"
	"github.com/distributedstorage/ds/internal/sys/secret"
	"github.com/distributedstorage/ds/internal/transport/endpoint"
)

// ownsProcess is false in tests, which run several stores in one process.
var ownsProcess bool

func main() {
	ownsProcess = true
	logging.Disable() // errors are reported by the command, once
	if program := image.FindProgram(filepath.Base(os.Args[0])); program != nil {
		if err := program(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if isRoutersChild() {
		children.RestoreName()
	}
	ctx, stop := cancelOnSignal()
	status := run(cancelOnRequest(cancelOnHangup(ctx)), secret.Hide(os.Args[1:], "--password", "--from", "--requirepass", "--rename-command"), os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}

func isRoutersChild() bool {
	return len(os.Args) > 2 && os.Args[1] == "--addr" && os.Args[2] == endpoint.Parent
}

// cancelOnSignal returns a context that SIGINT and SIGTERM end, unless a router has started this process. Ctrl-C and
// many supervisors signal both, but an archiver must run until its router has closed the clients.
func cancelOnSignal() (context.Context, context.CancelFunc) {
	if isRoutersChild() {
		signal.Ignore(syscall.SIGINT, syscall.SIGTERM)
		return context.WithCancel(context.Background())
	}
	return signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
}
