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

// graceOf returns how long the command may take to stop. Zero means that it decides itself.
func graceOf(command string) time.Duration {
	switch command {
	case "copy": // the signal starts its cutover
		return 0
	case "dev": // a router and its servers take 10 s at most
		return 30 * time.Second
	}
	return stopGrace
}

// runInterruptibly returns the exit status of command. If the context has ended and command has not returned
// within grace, it is left behind, and the caller must end the process.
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
	told := make(chan struct{})
	go func() { // standard error may be the stalled pipe
		defer close(told)
		fmt.Fprintln(stderr, "dsctl: interrupted")
	}()
	select {
	case <-told:
	case <-time.After(stopGrace):
	}
	return exitFailed
}

// cancelOnHangup returns a context that ends with standard input, if deploy/dsctl has asked for that.
// "docker exec" does not pass signals on, but it closes the input when it is ended.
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
