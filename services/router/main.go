// Command router owns the wiring of the router program.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router"
	"github.com/distributedstorage/ds/internal/router/failover"
	"github.com/distributedstorage/ds/internal/router/raftcore"
	"github.com/distributedstorage/ds/internal/sys/build"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/secret"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

func main() {
	hostfs.Private()
	settings, command, err := config.ParseRouter(secret.Hide(os.Args[1:], "--requirepass"), build.Version(), os.Stdout)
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

// program is a router alone, or one of three.
func program(settings config.Router, log *zap.Logger, metrics prometheus.Registerer) interface {
	ops.Probe
	Start(context.Context) error
	Wait(context.Context) error
	TurnOff()
} {
	alone := router.FromSettings(settings, log, metrics)
	if settings.Routers == nil {
		return router.New(alone)
	}
	return failover.New(failover.Config{Router: alone, Addresses: [raftcore.Members]string(settings.Routers), Number: settings.Member, Encrypt: settings.Encrypt})
}

func serve(settings config.Router) error {
	// 1. Signals, so that a stop during the start is orderly too.
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // who started it, or reads its log, may go away
	// 2. Go's memory limit from the container's, unless GOMEMLIMIT says otherwise. Log and metrics.
	// Collecting garbage less often (GOGC) saves next to nothing.
	_, _ = memlimit.Set(memlimit.WithRatio(0.8)) // the rest is for the kernel's caches, and for what the collector is late with
	netpoll.Dedicate()
	log := settings.Log.Logger()
	defer log.Sync()
	settings.Tell(log, "router starts")
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// 3. The operators' port first: it tells why the rest is not there yet. Off last.
	r := program(settings, log, registry)
	port := ops.New(settings.Ops, r, registry)
	if err := port.Start(); err != nil {
		return err
	}
	defer port.TurnOff(context.WithoutCancel(ctx))
	// 4. The journal, the core, the servers' port, the clients' port. Off in the reverse order.
	if err := r.Start(ctx); err != nil {
		return err
	}
	defer r.TurnOff()
	// 5. Until a signal, or a failure that only a restart can judge.
	return r.Wait(ctx)
}
