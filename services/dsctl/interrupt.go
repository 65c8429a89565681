package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"
)

// stopGrace is how long a command has to return after Ctrl-C or SIGTERM. Commands watch their context, but a
// system call such as a read from a pipe or a write to a stalled one does not.
const stopGrace = time.Second

// gracePeriod returns how long the command may take to stop. Zero means no limit.
func gracePeriod(command string) time.Duration {
	switch command {
	case "copy": // the signal starts its cutover
		return 0
	case "dev": // a router and its servers take 10 s at most
		return 30 * time.Second
	}
	return stopGrace
}

// runInterruptibly returns the exit status of command. If command has not returned within grace after the
// context is canceled, it is abandoned, and the caller must exit the process.
func runInterruptibly(ctx context.Context, grace time.Duration, stderr io.Writer, command func() int) int {
	if grace == 0 {
		return command()
	}
	status := make(chan int, 1)
	go func() { status <- command() }()
	select {
	case s := <-status:
		return s
	case <-ctx.Done():
	}
	select {
	case s := <-status:
		return s
	case <-time.After(grace):
	}
	written := make(chan struct{})
	go func() { // standard error may be the stalled pipe
		defer close(written)
		fmt.Fprintln(stderr, "dsctl: interrupted")
	}()
	select {
	case <-written:
	case <-time.After(stopGrace):
	}
	return exitFailed
}

// cancelOnHangup returns a context that is canceled when standard input closes, if deploy/dsctl has
// requested that. "docker exec" does not forward signals, but it closes the input when it is killed.
func cancelOnHangup(ctx context.Context) context.Context {
	if os.Getenv("DS_STOP_WITH_STDIN") == "" {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return ctx
}
