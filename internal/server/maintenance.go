package server

import (
	"context"
	"runtime"
	"time"

	"github.com/distributedstorage/ds/internal/server/replica"
	"github.com/distributedstorage/ds/internal/sys/cadence"
)

const (
	// maintenanceInterval is how often a store without maintenance work is polled for some. idleInterval replaces it
	// while there are at most idleRequests between two polls, which allows for the router's heartbeats.
	maintenanceInterval, idleInterval = 250 * time.Millisecond, time.Second
	idleRequests                      = 8
	// minStepTime is the pause after a step that took less than this. Such a step is waiting for the disk.
	minStepTime = 200 * time.Microsecond
	// Optional maintenance pauses yieldPerRequest for each request handled since its last step, up to
	// maxYield. It therefore barely slows down below 100,000 requests per second. Above that rate,
	// unthrottled steps would cost a third of the throughput, because each one blocks requests while it
	// waits for a CPU.
	yieldPerRequest, maxYield = 10 * time.Microsecond, 16 * time.Millisecond
)

// maintenanceLoop drives the store's background work: compaction while disk space is low, and cache warm-up
// after opening. Waiting requests run between steps.
func (s *Server) maintenanceLoop(ctx context.Context) {
	for before := uint64(0); ctx.Err() == nil; {
		s.storeMu.Lock()
		began := time.Now()
		left := s.store.Maintain()
		took := time.Since(began)
		s.storeMu.Unlock()
		handled := s.metrics.handled.Load()
		rest := maintenanceDelay(left, took, handled-before)
		if left == replica.NoMaintenance {
			rest = cadence.Until(rest)
		}
		if rest > 0 {
			select {
			case <-time.After(rest):
			case <-s.wake:
			case <-ctx.Done():
			}
		} else {
			runtime.Gosched()
		}
		before = handled
	}
}

// WakeMaintenance makes the server call Config.Share without delay, and shrink its value cache. It does not block.
func (s *Server) WakeMaintenance() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// maintenanceDelay returns the pause after a maintenance step, given the work left, the step's duration,
// and the number of requests handled since the previous step.
func maintenanceDelay(left replica.Maintenance, took time.Duration, requests uint64) time.Duration {
	switch yield := min(time.Duration(requests)*yieldPerRequest, maxYield); {
	case left == replica.NoMaintenance && requests <= idleRequests:
		return idleInterval
	case left == replica.NoMaintenance:
		return maintenanceInterval
	case left == replica.OptionalMaintenance && yield > minStepTime:
		return yield
	case took < minStepTime:
		return minStepTime
	}
	return 0
}
