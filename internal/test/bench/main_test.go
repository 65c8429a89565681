//go:build linux

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/bench/apps"
	"github.com/distributedstorage/ds/internal/test/bench/results"
	"github.com/distributedstorage/ds/internal/test/device"
	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// binaryDir holds the store's binaries, so that the tests link them only once.
var binaryDir string

var buildBinaries = sync.OnceValues(func() (testbed.Binaries, error) { return testbed.Build(binaryDir, false) })

// The control target and the shim re-execute this binary.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "control" || os.Args[1] == "shim") {
		main()
		return
	}
	var err error
	if binaryDir, err = os.MkdirTemp("", "bench-test-"); err != nil {
		panic(err)
	}
	defer os.RemoveAll(binaryDir)
	m.Run()
}

// runBench runs a command line for one round on few keys.
func runBench(t *testing.T, line string, more ...string) {
	t.Helper()
	b, err := buildBinaries()
	require.NoError(t, err)
	args := append(strings.Fields(line), "-rounds", "1", "-keys", "200", "-router", b.Router, "-server", b.Server)
	require.NoError(t, run(t.Context(), append(args, more...)))
}

func TestRows(t *testing.T) {
	if got := rowsOf(100, "SET/*/P1,GET/100/*,*/1024/*"); !slices.Equal(got, []row{{"SET", 100, 1}, {"GET", 100, 1}, {"GET", 100, 16}}) {
		t.Errorf("%v", got)
	}
	if got := rowsOf(100, "MIX/*/*,EVAL/*/*"); !slices.Equal(got, []row{{"MIX", 100, 16}, {"EVAL", 100, 1}}) {
		t.Errorf("%v", got)
	}
}

func TestIdleTime(t *testing.T) {
	got, err := idleTime([]byte("cpu  100 200 300 400 50 0 10 0 0 0\ncpu0 1 2 3 4 5 0 0 0 0 0\n"))
	if got != 4500*time.Millisecond || err != nil {
		t.Errorf("%v, %v", got, err)
	}
}

// TestAllTargetsRun is a smoke test. It is too short to yield meaningful numbers.
func TestAllTargetsRun(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	name := filepath.Join(t.TempDir(), "run.json")
	runBench(t, "-rows */100/P1 -seconds 0.02", "-json", name)
	r, err := results.Read(name)
	require.NoError(t, err)
	var who []string
	for _, turn := range r.Turns {
		who = append(who, turn.Row+" "+turn.Party)
		if turn.PerSecond <= 0 || turn.Half <= 0 || turn.Half > turn.Longest {
			t.Errorf("%+v", turn)
		}
	}
	slices.Sort(who)
	if want := []string{
		"GET/100/P1 control", "GET/100/P1 redis", "GET/100/P1 redis-replica", "GET/100/P1 store", "GET/100/P1 store-relaxed", "GET/100/P1 trio",
		"SET/100/P1 control", "SET/100/P1 redis", "SET/100/P1 redis-replica", "SET/100/P1 store", "SET/100/P1 store-relaxed", "SET/100/P1 trio",
	}; !slices.Equal(who, want) {
		t.Errorf("%q", who)
	}
}

// TestShapes is a smoke test. The load generator fails on any error reply.
func TestShapes(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	charts := t.TempDir()
	runBench(t, "shapes -conditions local -seconds 0.005 -connections 4", "-svg", charts)
	for name, peers := range map[string]int{"speed-container.svg": 1, "speed-trio.svg": 2} {
		svg := string(require.ReadFile(t, filepath.Join(charts, name)))
		require.Equal(t, strings.Count(svg, `<rect class="s0"`), peers*len(rowTitles))
	}
}

// TestCloud is a smoke test of the condition for machines without root.
func TestCloud(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	runBench(t, "shapes -conditions cloud -rows reads-50 -seconds 0.005 -connections 4")
}

// TestDevices checks which targets run on a device, that no rate exceeds its limits, and where the chart shows them.
func TestDevices(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	if err := device.Check(device.Ext4); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	name := filepath.Join(dir, "run.json")
	runBench(t, "shapes -conditions device-cache,device,local -parties container -rows set,sidekiq-10kB -seconds 0.02",
		"-json", name, "-svg", dir)
	r, err := results.Read(name)
	require.NoError(t, err)
	turns := slices.DeleteFunc(r.Turns, func(turn results.Turn) bool { return strings.HasPrefix(turn.Row, local) })
	require.Equal(t, len(turns), 2*3)
	for _, turn := range turns {
		least := 100.0
		if turn.Row == "device/sidekiq-10kB" {
			least = 10_000
		}
		if turn.DeviceBytes < least || turn.PerSecond*turn.DeviceBytes > 126e6 || turn.PerSecond*turn.DeviceWrites > 3001 {
			t.Errorf("%+v", turn)
		}
	}
	svg := string(require.ReadFile(t, filepath.Join(dir, "speed-container.svg")))
	require.Equal(t, strings.Count(svg, `<rect class="s0"`), 2+3)
	order := regexp.MustCompile(`(?s)>SET<.*volatile cache<.*10 kB<.*, local<.*, device<.*>The device is simulated`)
	require.Equal(t, order.MatchString(svg), true)
}

func TestChartsNeedTheRealDisk(t *testing.T) {
	err := run(t.Context(), strings.Fields("shapes -conditions device -svg unused -router unused -server unused"))
	require.ErrorContains(t, err, "add local")
}

// TestVariations is a smoke test of the variations that change the clients.
func TestVariations(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	runBench(t, "shapes -conditions local -variations publish,backlog -parties store -seconds 0.005 -connections 4")
}

func TestEveryRowIsInOneCPUGroup(t *testing.T) {
	s := &settings{rows: "?*", keys: 100}
	for _, row := range s.selectShapes(scenario{conditions[0], variations[0]}) {
		groups := slices.DeleteFunc(slices.Clone(cpuGroups), func(g cpuGroup) bool { return !matchesAny(g.rows, row.name) })
		if len(groups) != 1 {
			t.Errorf("%s is in the groups %v", row.name, groups)
		}
	}
}

// TestLosses checks that the benchmark sees a certain loss, and none where there is none.
func TestLosses(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	b, err := buildBinaries()
	require.NoError(t, err)
	load.SilenceRedisLog()
	s, kinds := &settings{keys: 100, connections: 4}, lossTargets(b)
	isolation, restartOfAll := crashes[0], crashes[1]

	var store, redis losses
	require.NoError(t, s.runCrash(t.Context(), kinds[0], isolation, t.TempDir(), &store))
	if store.writes < s.keys || store.jobs.Pushed == 0 || store.lossyRounds != 0 {
		t.Errorf("the store: %+v", store)
	}
	require.NoError(t, s.runCrash(t.Context(), kinds[1], restartOfAll, t.TempDir(), &redis))
	if redis.lostWrites < s.keys || redis.lostWrites >= redis.writes || redis.lossyRounds != 1 {
		t.Errorf("Redis must lose the writes before the kill, and keep the later ones: %+v", redis)
	}
}

// TestStarts is a smoke test. The benchmark fails if a target returns with other keys.
func TestStarts(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	runBench(t, "start")
}

// TestNeighbours is a smoke test of all rows. The fast links keep it short.
func TestNeighbours(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	name := filepath.Join(t.TempDir(), "run.json")
	runBench(t, "neighbours -parties container -seconds 0.005 -bandwidth 1000000000", "-json", name)
	r, err := results.Read(name)
	require.NoError(t, err)
	require.Equal(t, len(r.Turns), 2*len(apps.ListNeighbours(1)))
	for _, turn := range r.Turns {
		hasNeighbour := turn.Row != "local/none"
		if (turn.PerSecond > 0) != hasNeighbour || len(turn.Waits) < 5 || turn.Longest <= 0 {
			t.Errorf("%+v", turn)
		}
	}
}

func TestNeighboursJudgeOnlyThisBuild(t *testing.T) {
	s := &settings{also: []build{{name: "old"}}}
	for party, want := range map[string]bool{"container": true, "trio": true, "old": false, "old-trio": false, "redis-always": false} {
		if s.isThisBuild(party) != want {
			t.Errorf("%s: want %t", party, want)
		}
	}
}

// The control rejects the light client's MULTI and the heavy clients' EXPIRE.
func TestNeighboursFailOnErrors(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	const line = "neighbours -parties control -rows expire -seconds 0.005 -keys 200 -router unused -server unused"
	err := run(t.Context(), strings.Fields(line))
	for _, want := range []string{"expire: control: MULTI: ", "expire: control: a heavy client: "} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

// TestCollections is a smoke test.
func TestCollections(t *testing.T) {
	runBench(t, "collections -members 500 -seconds 0.02")
}

// TestLargeData is a smoke test.
func TestLargeData(t *testing.T) {
	runBench(t, "much -seconds 0.1 -reference store")
}

// TestTLS is a smoke test.
func TestTLS(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	difftest.Need(t, "redis-benchmark", "redis-tools")
	runBench(t, "tls -seconds 0.1 -connections 2")
}

// TestStandby is a smoke test. The benchmark fails if the switchover loses a write.
func TestStandby(t *testing.T) {
	b, err := buildBinaries()
	require.NoError(t, err)
	args := strings.Fields("standby -directory -keys 200 -seconds 0.2 -rate 100 -connections 2")
	require.NoError(t, run(t.Context(), append(args, "-router", b.Router, "-server", b.Server)))
}

// TestSearch is a smoke test. The benchmark fails if a search or a scan finds the wrong documents.
func TestSearch(t *testing.T) {
	runBench(t, "search -parties container -vectors 20 -seconds 0.1 -connections 2")
	runBench(t, "search -parties trio -rows failover -seconds 0.1")
}

// TestSweep is a smoke test of what needs real processes. Redis lacks the commands for searches.
func TestSweep(t *testing.T) {
	difftest.Need(t, "redis-server", "redis-server")
	difftest.Need(t, "redis-check-rdb", "redis-tools")
	runBench(t, "sweep -rows ^search|LLEN|tools|packages -sizes 20x16 -calls 1")
}
