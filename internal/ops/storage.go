package ops

import (
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// CheckStorage logs a warning if the data directory does not last, and returns it for the status.
func CheckStorage(dir string, log *zap.Logger) []health.Problem {
	warnings := health.DescribeLifetime(dir, hostfs.FindMount(dir).Lifetime)
	for _, p := range warnings {
		log.Warn("the data directory is temporary", zap.String("why", p.About))
	}
	return warnings
}
