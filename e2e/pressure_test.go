package e2e

import (
	"context"
	"errors"
	"flag"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
)

var (
	pressureFor   = flag.Duration("pressure", 8*time.Second, "time for which the clients of TestAllBudgetsUnderPressure start new rounds")
	pressureIndex = flag.Bool("pressure-index", false, "give TestAllBudgetsUnderPressure a search index that fills its memory")
	pressureImage = flag.String("pressure-image", "ds:local", "image that TestAllBudgetsUnderPressure runs")
)

// maxPressureWait is the time without any transfer after which a client counts as starved.
const maxPressureWait = 3 * time.Minute

// TestAllBudgetsUnderPressure runs all of pressureLoads at once against the one-container store, with 256 MiB
// and half a core. The store may slow its clients down, but every client must complete each round that it
// starts, with no error other than those of isContention. Beside them, each of pressureProbes must complete at least
// half as many rounds as the first.
//
// The test runs alone, so that the container gets its half core.
//
//test:full
func TestAllBudgetsUnderPressure(t *testing.T) {
	needDocker(t)
	r := &replaced{t: t, dir: t.TempDir()}
	id := r.shell("docker run -d --name " + newName() +
		" --memory 256m --memory-swap 256m --cpus 0.5 -p 127.0.0.1::6379 " + *pressureImage)
	t.Cleanup(func() {
		if t.Failed() {
			r.shell("docker logs --tail 30 " + id + " >&2")
		}
		r.shell("docker rm -fv " + id)
	})
	r.awaitOutput("docker exec "+id+" redis-cli set up 1", "OK")
	db := redis.NewClient(&redis.Options{
		Addr: r.shell("docker port " + id + " 6379"), PoolSize: 100, MaxRetries: -1,
		ReadTimeout: maxPressureWait, WriteTimeout: maxPressureWait, Dialer: dialWithIdleTimeout,
	})
	defer db.Close()
	require.NoError(t, fillForPressure(t.Context(), db))
	if *pressureIndex {
		fillSearchMemory(t, db)
	}

	until := time.Now().Add(*pressureFor)
	var clients sync.WaitGroup
	for _, load := range pressureLoads {
		for client := range load.clients {
			clients.Go(func() { load.repeat(t, db, client, until) })
		}
	}
	rounds := make([]int, len(pressureProbes))
	var loadsEnded atomic.Bool
	var probes sync.WaitGroup
	for i, probe := range pressureProbes {
		probes.Go(func() { rounds[i] = probe.countRounds(t, db, &loadsEnded) })
	}
	clients.Wait()
	loadsEnded.Store(true)
	probes.Wait()
	for i, probe := range pressureProbes {
		if rounds[i] == 0 || 2*rounds[i] < rounds[0] {
			t.Errorf("the probe of %d bytes has %d rounds, the smallest %d", probe.length, rounds[i], rounds[0])
		}
	}

	require.Equal(t, r.shell("docker inspect -f '{{.State.Status}}, OOM kill: {{.State.OOMKilled}}' "+id), "running, OOM kill: false")
	t.Log(strings.Fields(r.shell("docker exec " + id + " grep VmHWM /proc/1/status")))
	require.NoError(t, db.Set(t.Context(), "up", 2, 0).Err())
}

// pressureProbes are light clients, on keys that no load uses.
var pressureProbes = []valueSet{{"probe:tiny:", 1, 100}, {"probe:medium:", 1, 10_000}, {"probe:large:", 1, 100_000}}

// probePause is a light client's time between two rounds.
const probePause = 50 * time.Millisecond //lint:duration it limits nothing

// countRounds writes and reads the set's first key in each round. It returns how many end before the loads.
func (s valueSet) countRounds(t *testing.T, db *redis.Client, loadsEnded *atomic.Bool) (rounds int) {
	var longest time.Duration
	for began := time.Now(); !loadsEnded.Load(); began = time.Now() {
		err := errors.Join(s.pipeline(1, setValue)(t.Context(), db, 0), s.pipeline(1, getValue)(t.Context(), db, 0))
		if err != nil {
			t.Errorf("probe of %d bytes: %v", s.length, err)
			return rounds
		}
		longest = max(longest, time.Since(began))
		if !loadsEnded.Load() {
			rounds++
		}
		time.Sleep(probePause)
	}
	t.Logf("probe of %d bytes: %d rounds, the longest in %.2f s", s.length, rounds, longest.Seconds())
	return rounds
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

// repeat runs one client's rounds until the given time, and at least one.
func (l pressureLoad) repeat(t *testing.T, db *redis.Client, client int, until time.Time) {
	var longest time.Duration
	rounds, retries := 0, 0
	for ; rounds == 0 || time.Now().Before(until); rounds++ {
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
