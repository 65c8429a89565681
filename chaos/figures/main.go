//go:build linux

// Command figures owns the measurements that the documentation quotes.
//
// It runs a router with three servers as processes on loopback, loads them, breaks them, and prints
// what it measured.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/distributedstorage/ds/internal/test/load"
)

// flags are the command line.
type flags struct {
	Keys    int    `default:"1000000" help:"Keys owed, held by the wiped server, or in the store that is resized."`
	Value   int    `default:"100" help:"Bytes of a value. The figure memory writes 1024, and twice the keys."`
	Workers int    `default:"8" help:"Client connections."`
	Depth   int    `default:"32" help:"Commands that a client sends at a time."`
	Folder  string `help:"Where the volumes are made. Default: the folder for temporary files." type:"existingdir"`
	Limit   string `default:"192m" help:"Memory of the router's container, as Docker writes it, for the figure memory."`

	Away bool `help:"Kill a server first, for the figure churn."`

	Pay     struct{} `cmd:"" help:"Seconds to pay a server what it is owed, and what that does to clients at half their rate."`
	Refill  struct{} `cmd:"" help:"Seconds to refill a wiped server while clients write, and what that does to them."`
	Fsyncs  struct{} `cmd:"" help:"Syncs of the journal for 10,000 GETs while a server is away."`
	Stall   struct{} `cmd:"" help:"The longest write when a server is paused, killed, or cut off."`
	Restart struct{} `cmd:"" help:"Errors and the longest gap for clients at 300 requests a second, while servers are restarted one after the other, and while the router is."`
	Churn   struct{} `cmd:"" help:"What servers take while ten times as many keys are written that expire soon, and a minute later."`
	Resize  struct{} `cmd:"" help:"Seconds to come to other numbers of servers and copies, while servers are killed, and what that does to clients. Their answers are judged."`
	Memory  struct{} `cmd:"" help:"The router's memory, its container limited, while one server is away and keys of 1 KiB are written. Needs Docker and make images."`
}

// figures are measured on a store of processes.
var figures = map[string]func(context.Context, *store) error{
	"pay": pay, "refill": refill, "fsyncs": fsyncs, "stall": stall, "restart": restart, "churn": churn, "resize": resize,
}

func main() {
	load.Hush()
	var f flags
	figure := kong.Parse(&f, kong.Name("figures"), kong.UsageOnError()).Command()
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	err := measured(ctx, &f, figure)
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "figures:", err)
		os.Exit(1)
	}
}

func measured(ctx context.Context, f *flags, figure string) (err error) {
	if figure == "memory" {
		return memory(ctx, f)
	}
	s, err := start(ctx, f)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.end()) }()
	return figures[figure](ctx, s)
}
