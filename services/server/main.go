// Command server owns the boot of a server: its settings, its parts, their order.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server"
	"github.com/distributedstorage/ds/internal/sys/build"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

func main() {
	hostfs.Private()
	settings, command, err := config.ParseServer(os.Args[1:], build.Version(), os.Stdout)
	switch {
	case err != nil:
	case command == config.Serve:
		err = serve(settings)
	case command == config.Healthcheck:
		err = ops.Check(settings.Ops)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func serve(settings config.Server) error {
	// 1. Signals, so that a stop during the start is orderly too.
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // who started it, or reads its log, may go away
	// 2. Go's memory limit from the server's, unless GOMEMLIMIT says otherwise. Log and metrics.
	_, _ = memlimit.Set(memlimit.WithProvider(memlimit.Limit(uint64(settings.Memory))), memlimit.WithRatio(0.8)) // the rest is for the kernel's caches, and for what the collector is late with
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(50) // the memory of keys has no pointers: a collection costs little, and garbage much
	}
	netpoll.Dedicate()
	log := settings.Log.Logger()
	defer log.Sync()
	settings.Tell(log, "server starts")
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// 3. The operators' port first: it tells why the rest is not there yet. Off last.
	s := server.New(server.FromSettings(settings, log, registry))
	port := ops.New(settings.Ops, s, registry)
	if err := port.Start(); err != nil {
		return err
	}
	defer port.TurnOff(context.WithoutCancel(ctx))
	// 4. The volume, then the link to the router, for ever. Off in the reverse order.
	if err := s.Start(ctx); err != nil {
		return err
	}
	defer s.TurnOff()
	// 5. Until a signal, or a failure of the volume, which only a restart can judge.
	return s.Wait(ctx)
}
