package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// The views' own tests cross all problems with fixed reports. This one checks the routers that make the reports.
func TestEveryLayoutWarnsOfMaxmemory(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) []*testbed.Program{
		"one container": func(t *testing.T) []*testbed.Program {
			return []*testbed.Program{startContainer(t, binaries, t.TempDir()).Program}
		},
		"one router":    func(t *testing.T) []*testbed.Program { return startStore(t, binaries, 1).Routers },
		"three routers": func(t *testing.T) []*testbed.Program { return startStore(t, binaries, 3).Routers },
	} {
		t.Run(name, func(t *testing.T) {
			routers := start(t)
			sendCommands(t, routers[0].Flag("--clients"), "SET k v", "CONFIG SET maxmemory 1 offsite-backup-time 1")
			for _, router := range routers {
				require.NoError(t, testbed.Until(t.Context(), waitTimeout, "all views warn", func(ctx context.Context) (bool, string) {
					status := tryDsctl(ctx, router.Flag("--clients"), "status")
					_, metrics := testbed.Fetch(ctx, router.Flag("--ops"), "/metrics")
					hasWarnings := strings.Contains(status, "Warning: The data has reached maxmemory") &&
						strings.Contains(status, "Warning: The off-site backup is late")
					hasMetric := strings.Contains(metrics, `ds_problem{code="maxmemory_reached"} 3`)
					return hasWarnings && hasMetric, fmt.Sprint(status, hasMetric)
				}))
			}
		})
	}
}
