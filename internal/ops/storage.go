package ops

import (
	"maps"
	"slices"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

var temporaryStorage = map[hostfs.Lifetime]health.TemporaryStorage{
	hostfs.InMemory: health.InMemory, hostfs.ContainerLayer: health.ContainerLayer,
	hostfs.AnonymousVolume: health.AnonymousVolume, hostfs.PodVolume: health.PodVolume,
}

// CheckStorage logs a warning if the data directory does not last, and returns it for the status.
func CheckStorage(dir string, log *zap.Logger) []health.Problem {
	kind, isTemporary := temporaryStorage[hostfs.FindMount(dir).Lifetime]
	if !isTemporary {
		return nil
	}
	warning := kind.Describe(dir)
	log.Warn("the data directory is temporary", zap.String("why", warning.About))
	return []health.Problem{warning}
}

// ReportServerStorage adds a warning for each temporary kind of data directory, given a bit set of servers for each.
func ReportServerStorage(rep *health.Report, servers map[hostfs.Lifetime]uint64) {
	for _, lifetime := range slices.Sorted(maps.Keys(servers)) {
		if kind, isTemporary := temporaryStorage[lifetime]; isTemporary {
			rep.AddWarning(kind.DescribeServers(servers[lifetime]))
		}
	}
}
