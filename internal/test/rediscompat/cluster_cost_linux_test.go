package rediscompat

import (
	"flag"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

var measureCost = flag.Bool("cost", false, "measure the CPU time that --cluster costs")

// TestClusterCost compares the CPU time of two leaders, one with --cluster, that get the same load in turn.
func TestClusterCost(t *testing.T) {
	if !*measureCost {
		t.Skip("skipped: -cost runs it")
	}
	difftest.Need(t, "redis-benchmark", "redis-tools")
	var leaders [2]*redis.Client
	for i, flags := range [][]string{nil, {"--cluster", "--announce", "a,b,c"}} {
		store := startStore(t, testbed.Config{Routers: 3, Flags: flags})
		leaders[i] = redis.NewClient(&redis.Options{Addr: awaitLeader(t, store).Flag("--clients")})
		defer leaders[i].Close()
	}
	for _, command := range []string{"SET {k}__rand_int__ " + strings.Repeat("v", 100), "GET {k}__rand_int__", "MGET" + strings.Repeat(" {k}__rand_int__", 4)} {
		const rounds = 7
		var micros [2][]float64
		for range rounds {
			for i, db := range leaders {
				micros[i] = append(micros[i], measureMicros(t, db, strings.Fields(command)))
			}
		}
		plain, cluster := slices.Sorted(slices.Values(micros[0]))[rounds/2], slices.Sorted(slices.Values(micros[1]))[rounds/2]
		t.Logf("%.4s: the median is %.2f µs, and %.2f µs with --cluster (%+.0f %%)", command, plain, cluster, 100*(cluster/plain-1))
		if cluster > 1.2*plain {
			t.Errorf("%.4s: --cluster costs more than 20 %%", command)
		}
	}
}

// measureMicros returns a leader's CPU time per command, under 48 clients that pipeline 16 commands each.
func measureMicros(t *testing.T, leader *redis.Client, command []string) float64 {
	const commands = 50_000
	used := func() (seconds float64) {
		info, err := leader.InfoMap(t.Context(), "cpu").Result()
		require.NoError(t, err)
		for _, field := range []string{"used_cpu_sys", "used_cpu_user"} {
			part, err := strconv.ParseFloat(info["CPU"][field], 64)
			require.NoError(t, err)
			seconds += part
		}
		return seconds
	}
	_, port, _ := net.SplitHostPort(leader.Options().Addr)
	args := append([]string{"-p", port, "-q", "-c", "48", "-P", "16", "-r", "100000", "-n", strconv.Itoa(commands)}, command...)
	before := used()
	if out, err := exec.CommandContext(t.Context(), "redis-benchmark", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return (used() - before) * 1e6 / commands
}
