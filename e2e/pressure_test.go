package e2e

import (
	"context"
	"flag"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

var (
	pressureFor   = flag.Duration("pressure", 8*time.Second, "minimum time for which the clients of TestAllBudgetsUnderPressure start new rounds")
	pressureIndex = flag.Bool("pressure-index", false, "give TestAllBudgetsUnderPressure a search index that fills its memory")
	pressureImage = flag.String("pressure-image", "ds:local", "image that TestAllBudgetsUnderPressure runs")
	pressureLimit = flag.Duration("pressure-limit", 90*time.Second, "time up to which -pressure is extended while a light client lacks progress")
	pressureCPUs  = flag.Float64("pressure-cpus", usualPressureCPUs, "cores of the container while the clients of TestAllBudgetsUnderPressure start new rounds")
	pressureNames = flag.String("pressure-loads", "", "regular expression that selects the loads of TestAllBudgetsUnderPressure by name")
)

// usualPressureCPUs also applies to the fill and to the end of the last rounds, so that -pressure-cpus prolongs neither.
const usualPressureCPUs = 0.5

// maxPressureWait is the time without any transfer after which a client counts as starved.
const maxPressureWait = 3 * time.Minute

// TestAllBudgetsUnderPressure runs all loads at once against the one-container store, with 256 MiB
// and half a core. The store may slow its clients down, but every client must complete each round that it
// starts, with no error other than those of isContention. Beside them, each light client of listPressureProbes must
// complete minProbeRounds while all loads run. Those with up to 300 kB must keep a third of the pace of the smallest.
//
// The test runs alone, so that the container gets its half core.
//
//test:full
func TestAllBudgetsUnderPressure(t *testing.T) {
	needDocker(t)
	r := &replaced{t: t, dir: t.TempDir()}
	id := r.shell("docker run -d --name " + newName() +
		" --memory 256m --memory-swap 256m --cpus " + fmt.Sprint(usualPressureCPUs) + " -p 127.0.0.1::6379 " + *pressureImage)
	t.Cleanup(func() {
		if t.Failed() {
			r.shell("docker logs --tail 30 " + id + " >&2")
		}
		r.shell("docker rm -fv " + id)
	})
	r.awaitOutput("docker exec "+id+" redis-cli set up 1", "OK")
	db := newPressureClient(r.shell("docker port "+id+" 6379"), dialWithIdleTimeout)
	defer db.Close()
	require.NoError(t, fillForPressure(t.Context(), db))
	if *pressureIndex {
		fillSearchMemory(t, db)
	}

	applyPressure(t, db, func(cpus float64) error { return docker("update", "--cpus", fmt.Sprint(cpus), id) })

	require.Equal(t, r.shell("docker inspect -f '{{.State.Status}}, OOM kill: {{.State.OOMKilled}}' "+id), "running, OOM kill: false")
	t.Log(strings.Fields(r.shell("docker exec " + id + " grep VmHWM /proc/1/status")))
	require.NoError(t, db.Set(t.Context(), "up", 2, 0).Err())
}

// applyPressure runs the selected loads and all probes, and checks their progress.
func applyPressure(t *testing.T, db *redis.Client, setCPUs func(float64) error) {
	var pressureEnded, loadsEnded atomic.Bool
	selected, err := regexp.Compile(*pressureNames)
	require.NoError(t, err)
	loads := slices.Concat(pressureLoads, listSlowLoads(&pressureEnded))
	loads = slices.DeleteFunc(loads, func(l pressureLoad) bool { return !selected.MatchString(l.name) })
	if len(loads) == 0 {
		t.Fatalf("no load matches %q", selected)
	}
	require.NoError(t, setCPUs(*pressureCPUs))

	began, probes := time.Now(), listPressureProbes()
	var heavy, light sync.WaitGroup
	for _, load := range loads {
		for client := range load.clients {
			heavy.Go(func() { load.repeat(t, db, client, &pressureEnded) })
		}
	}
	for _, probe := range probes {
		light.Go(func() { probe.repeat(t, db, &pressureEnded, &loadsEnded) })
	}
	time.Sleep(*pressureFor)
	for time.Since(began) < *pressureLimit && slices.ContainsFunc(probes, (*pressureProbe).lacksProgress) {
		time.Sleep(probePause)
	}
	pressureEnded.Store(true)
	t.Logf("the pressure lasted %.0f s", time.Since(began).Seconds())
	if err := setCPUs(usualPressureCPUs); err != nil {
		t.Error(err)
	}
	heavy.Wait()
	loadsEnded.Store(true)
	light.Wait()
	checkProbes(t, probes)
}

func newPressureClient(address string, dial func(context.Context, string, string) (net.Conn, error)) *redis.Client {
	return redis.NewClient(&redis.Options{
		Addr: address, PoolSize: 100, MaxRetries: -1,
		ReadTimeout: maxPressureWait, WriteTimeout: maxPressureWait, Dialer: dial,
	})
}

// idleTimeoutConn renews its deadline for each read, because a pipeline that makes progress may take any time.
type idleTimeoutConn struct{ net.Conn }

func dialWithIdleTimeout(_ context.Context, network, address string) (net.Conn, error) {
	conn, err := net.Dial(network, address)
	if err != nil {
		return nil, err
	}
	return idleTimeoutConn{conn}, nil
}

func (c idleTimeoutConn) Read(b []byte) (int, error) {
	_ = c.SetReadDeadline(time.Now().Add(maxPressureWait))
	return c.Conn.Read(b)
}

// isContention reports whether the store has asked for a retry, because other transactions hold their budget, or
// a script has held a key for longer than --busy-reply-threshold.
func isContention(err error) bool {
	if err == nil {
		return false
	}
	text := err.Error() // EXECABORT quotes its cause
	return strings.Contains(text, "BUSY other scripts") || strings.Contains(text, "BUSY Redis is busy")
}

// pressureLoad is one kind of client.
type pressureLoad struct {
	name    string
	clients int
	// run performs one round. n differs between the clients of a load, and between a client's rounds.
	run func(ctx context.Context, db *redis.Client, n int) error
}

// repeat runs one client's rounds until the pressure ends, and at least one.
func (l pressureLoad) repeat(t *testing.T, db *redis.Client, client int, pressureEnded *atomic.Bool) {
	var longest time.Duration
	rounds, retries := 0, 0
	for ; rounds == 0 || !pressureEnded.Load(); rounds++ {
		began := time.Now()
		err := l.run(t.Context(), db, rounds*l.clients+client)
		for isContention(err) && time.Since(began) < maxPressureWait {
			retries++
			time.Sleep(100 * time.Millisecond)
			err = l.run(t.Context(), db, rounds*l.clients+client)
		}
		if err != nil {
			t.Errorf("%s, client %d, round %d: %v", l.name, client, rounds, err)
			return
		}
		longest = max(longest, time.Since(began))
	}
	t.Logf("%s, client %d: %d rounds, %d retries, the longest in %v", l.name, client, rounds, retries, longest.Round(time.Millisecond))
}
