// Command dsctl owns the view into a store from a terminal. It can also run a whole one in a
// folder.
package main

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/distributedstorage/ds/internal/secret"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	status := run(cancelOnHangup(ctx), secret.Hide(os.Args[1:], "--password", "--from"), os.Stdout, os.Stderr)
	stop()
	os.Exit(status)
}
