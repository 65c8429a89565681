package rediscompat

import (
	"context"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

var (
	backlogJobs  = flag.Int("backlog", 20_000, "the number of jobs in TestBacklog")
	backlogGroup = flag.Bool("three-routers", false, "run TestBacklog with three routers")
)

// TestBacklog has job queues handle a backlog, which they do in one script, and logs the time:
//
//	go test -v -timeout 1h -run Backlog ./internal/test/rediscompat -three-routers -backlog 200000
func TestBacklog(t *testing.T) {
	for _, a := range applications {
		if a.backlog == "" {
			continue
		}
		t.Run(a.name, func(t *testing.T) {
			needPackages(t, strings.Fields(a.packages))
			if *backlogGroup {
				runBacklogOnGroup(t, a)
				return
			}
			t.Parallel()
			runBacklog(t, a, startStore(t, testbed.Config{Routers: 1}).Router)
		})
	}
}

func runBacklog(t *testing.T, a application, router *testbed.Program) {
	_, port, err := net.SplitHostPort(router.Flag("--clients"))
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 10*waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, a.run[0], slices.Concat(a.run[1:], []string{port, "backlog", strconv.Itoa(*backlogJobs)})...)
	cmd.Dir = "testdata/applications"
	out, err := cmd.CombinedOutput()
	seconds, result, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	if want := fmt.Sprintf(a.backlog, *backlogJobs); err != nil || result != want {
		t.Errorf("want %s, got %v:\n%s\n%s", want, err, out, router.Tail(20))
		return
	}
	t.Logf("%d jobs took %.5s s", *backlogJobs, seconds)
}

// runBacklogOnGroup also checks that the leader stays, and logs its memory.
func runBacklogOnGroup(t *testing.T, a application) {
	store := startStore(t, testbed.Config{Routers: 3})
	leader, before := awaitLeader(t, store), countTakeovers(t, store)
	runBacklog(t, a, leader)
	if countTakeovers(t, store) != before || store.Leader() != leader {
		t.Errorf("the leader has changed:\n%s", leader.Tail(20))
	}
	peak, err := leader.PeakMemory()
	require.NoError(t, err)
	t.Logf("the leader used at most %d MiB", peak>>20)
}

func countTakeovers(t *testing.T, store *testbed.Processes) (sum float64) {
	for _, router := range store.Routers {
		metrics, err := testbed.ScrapeMetrics(t.Context(), router.Flag("--ops"))
		require.NoError(t, err)
		sum += metrics["ds_takeovers_total"]
	}
	if sum == 0 {
		t.Fatal("the routers report no election")
	}
	return sum
}
