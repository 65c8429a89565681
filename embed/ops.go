package embed

import (
	"context"
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/ops"
)

var errNotRunning = errors.New("embed: not running: call Start first")

// startOps starts the HTTP server for health checks and metrics. It returns nil if addr is empty.
func startOps(addr string, probe ops.Probe, metrics prometheus.Gatherer) (*ops.Server, error) {
	if addr == "" {
		return nil, nil
	}
	port := ops.New(addr, probe, metrics)
	if err := port.Start(); err != nil {
		return nil, err
	}
	return port, nil
}

func stopOps(port *ops.Server) {
	if port == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	port.TurnOff(ctx)
}
