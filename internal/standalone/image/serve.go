package image

import (
	"context"
	"runtime"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/standalone"
	"github.com/distributedstorage/ds/internal/sys/heaproom"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/idlegc"
	"github.com/distributedstorage/ds/internal/sys/orphans"
)

// minMemoryForHugePages is the limit from which the margin is large enough for the memory that huge pages waste.
const minMemoryForHugePages = 1 << 30

// Up to maxUnprofiledMemory, a full store needs the 2 MiB that the heap profile takes. It is then recorded only if
// GODEBUG sets another rate than defaultProfileRate.
const maxUnprofiledMemory, defaultProfileRate = 128 << 20, 512 << 10

// Serve prepares the process' memory and log, and runs a store in it.
func Serve(ctx context.Context, settings config.Standalone, started func(context.Context, *standalone.Store) error) error {
	if err := checkFirstStart(&settings); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	heaproom.SetLimit(settings.MemoryLimit, settings.FileMemory)
	if settings.MemoryLimit.Source != hostfs.FromMachine {
		heaproom.LimitHeap(settings.Memory, 0.55) // the servers' value caches, up to a third, are outside the heap
	}
	if settings.Memory < minMemoryForHugePages {
		heaproom.DisableHugePages()
	}
	if settings.Memory <= maxUnprofiledMemory && runtime.MemProfileRate == defaultProfileRate {
		runtime.MemProfileRate = 0
	}
	go idlegc.Run(ctx)
	go orphans.Collect(ctx)
	log := settings.Logging.Logger()
	defer log.Sync()
	settings.LogStart(log, "store starts")
	return standalone.Run(ctx, settings, log, started)
}
