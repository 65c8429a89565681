package search

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"

	"github.com/distributedstorage/ds/internal/search/control"
	"github.com/distributedstorage/ds/internal/sys/idlegc"
)

// gcPercent is below Go's default, because the heap consists mostly of rows that stay.
const gcPercent = 40

// restrainProcess keeps the process within its memory, and lets the router come first. dsctl has already asked the
// kernel to kill this process rather than the router.
func restrainProcess(ctx context.Context, budget control.Budget) {
	debug.SetMemoryLimit(budget.Heap)
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	lowerPriority()
	go idlegc.Run(ctx)
}

// measureProcess returns the bytes that the process holds of the system's memory, without its code.
func measureProcess() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
