// Command server runs a storage server. It parses the settings, and starts and stops the components in
// order.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/distributedstorage/ds/internal/ops"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/server"
	"github.com/distributedstorage/ds/internal/sys/build"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/idlegc"
	"github.com/distributedstorage/ds/internal/sys/orphans"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

func main() {
	hostfs.SetPrivateUmask()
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
	// 1. Handle signals first, so that a stop during startup is graceful too.
	ctx, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer cancel()
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE) // survive the exit of the parent or the log reader
	// 2. Set Go's memory limit from --memory-limit, unless GOMEMLIMIT is set. Then set up logging and
	// metrics.
	heaproom.LimitHeap(settings.Memory, 0.8) // the rest is for kernel caches and garbage collector lag
	if os.Getenv("GOGC") == "" {
		// the key index has no pointers, so collections are cheap and garbage is the larger cost
		debug.SetGCPercent(50)
	}
	go idlegc.Run(ctx)
	go orphans.Collect(ctx)
	netpoll.Dedicate()
	log := settings.Logging.Logger()
	defer log.Sync()
	settings.LogStart(log, "server starts")
	ops.CheckStorage(settings.Data, log)
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	// 3. Open the ops port first, so that it can report startup progress. It closes last.
	storage := hostfs.FindMount(settings.Data).Lifetime
	s := server.New(server.Config{Server: settings, Log: log, Metrics: registry, Storage: storage})
	port := ops.New(settings.Ops, s, registry)
	if err := port.Start(); err != nil {
		return err
	}
	defer port.TurnOff(context.WithoutCancel(ctx))
	// 4. Open the volume, then keep a link to the router. They stop in reverse order.
	if err := s.Start(ctx); err != nil {
		return err
	}
	defer s.TurnOff()
	// 5. Run until a signal, or a volume failure that needs a restart.
	return s.Wait(ctx)
}
