package rediscompat

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/difftest"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// archivedSite is one of two stores that share an archive.
type archivedSite struct {
	*testbed.Processes
	db        *redis.Client
	sentinels []string
}

func startArchivedSite(t *testing.T, routers int, archive string) *archivedSite {
	return defineArchivedSite(t, routers, archive).start(t)
}

// defineArchivedSite defines a store whose routers have the same ports at consecutive loopback addresses.
func defineArchivedSite(t *testing.T, routers int, archive string) *archivedSite {
	s := &archivedSite{Processes: defineStore(t, testbed.Config{Routers: routers, Servers: 2, Flags: []string{"--archive", archive}})}
	clients, sentinel := testbed.FreePort().Port(), testbed.FreePort().Port()
	var nodes []string
	for n, router := range s.Routers {
		nodes = append(nodes, fmt.Sprintf("127.0.0.%d:%d", n+1, clients))
		s.sentinels = append(s.sentinels, fmt.Sprintf("127.0.0.%d:%d", n+1, sentinel))
		router.SetFlag("--clients", nodes[n])
	}
	for n, router := range s.Routers {
		router.Args = append(router.Args, "--sentinel", s.sentinels[n], "--announce", strings.Join(nodes, ","))
	}
	s.Direct = nodes[0]
	return s
}

func (s *archivedSite) start(t *testing.T) *archivedSite {
	require.NoError(t, s.Start(t.Context()))
	s.db = redis.NewClient(&redis.Options{Addr: s.Direct})
	t.Cleanup(func() { s.db.Close() })
	require.NoError(t, testbed.WaitInSync(t.Context(), s.db, 2, waitTimeout))
	return s
}

func (s *archivedSite) runDsctl(t *testing.T, args ...string) (output string, err error) {
	args = append([]string{"--addr", s.Direct}, args...)
	out, err := exec.CommandContext(t.Context(), buildBinaries(t).Dsctl, args...).CombinedOutput()
	return string(out), err
}

func (s *archivedSite) changeRole(t *testing.T, command string) {
	t.Helper()
	if out, err := s.runDsctl(t, "standby", command); err != nil {
		t.Fatalf("dsctl standby %s: %v\n%s", command, err, out)
	}
}

// awaitStatus waits until dsctl status prints a text, and it and the probes of all routers agree on the health.
func (s *archivedSite) awaitStatus(t *testing.T, text string, isHealthy bool) {
	t.Helper()
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the status has "+text, func(ctx context.Context) (bool, string) {
		for _, router := range s.Routers {
			for route, want := range map[string]bool{"/healthz": isHealthy, "/readyz": isHealthy, "/serving": true, "/livez": true} {
				if code, body := testbed.Fetch(ctx, router.Flag("--ops"), route); (code == http.StatusOK) != want {
					return false, fmt.Sprintln(router.Name, route, code, body)
				}
			}
		}
		out, err := s.runDsctl(t, "status")
		return strings.Contains(out, text) && (err == nil) == isHealthy, fmt.Sprintln(out, err)
	}))
}

// awaitIncrements waits until each counter has grown at this site.
func (s *archivedSite) awaitIncrements(t *testing.T, counters ...string) {
	t.Helper()
	for _, key := range counters {
		before, _ := s.db.Get(t.Context(), key).Int()
		require.NoError(t, testbed.Until(t.Context(), waitTimeout, key+" grows", func(ctx context.Context) (bool, string) {
			n, err := s.db.Get(ctx, key).Int()
			return n > before+2, fmt.Sprint(n, err)
		}))
	}
}

// keepIncrementing increments a counter until the test ends.
func keepIncrementing(t *testing.T, db *redis.Client, key string) {
	t.Cleanup(func() { db.Close() })
	go func() {
		for tick := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-tick {
			db.Incr(t.Context(), key)
		}
	}()
}

func startProgram(t *testing.T, binary string, args ...string) {
	p := &testbed.Program{Name: binary, Binary: binary, Args: args}
	require.NoError(t, p.Start())
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("%s:\n%s", p.Name, p.Tail(10))
		}
	})
}

// startSitesProxy runs the manual's HAProxy before two sites, and returns its address.
func startSitesProxy(t *testing.T, a, b *archivedSite) string {
	proxy := testbed.FreePort().String()
	addresses := strings.NewReplacer("bind :6379", "bind "+proxy, "site-a:6379", a.Direct, "site-b:6379", b.Direct)
	config := addresses.Replace(string(readExample(t, "docs/examples/haproxy-sites.cfg")))
	startProgram(t, difftest.Need(t, "haproxy", "haproxy"), "-db", "-f", require.WriteTempFile(t, config))
	return proxy
}

// TestClientsFollowASwitchover moves from one router to three, and back.
func TestClientsFollowASwitchover(t *testing.T) {
	t.Parallel()
	difftest.Need(t, "haproxy", "haproxy")
	archive := t.TempDir()
	a := startArchivedSite(t, 1, archive)
	require.NoError(t, a.db.Set(t.Context(), "greeting", "hello", 0).Err())
	a.awaitStatus(t, "newest point", true)
	b := startArchivedSite(t, 3, archive)
	b.changeRole(t, "start")
	b.awaitStatus(t, "role: standby · lag ", true)

	sentinels := append(b.sentinels, a.sentinels...) // the standby's come first
	proxy := startSitesProxy(t, a, b)
	startProgram(t, "/usr/bin/python3", append([]string{"testdata/switchover.py"}, sentinels...)...)
	keepIncrementing(t, redis.NewClient(&redis.Options{Addr: proxy}), "haproxy")
	keepIncrementing(t, redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels}), "go-redis")
	counters := []string{"haproxy", "go-redis", "redis-py"}
	b.awaitIncrements(t, counters...) // by way of the archive

	replica := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, ReplicaOnly: true})
	defer replica.Close()
	require.Equal(t, replica.Get(t.Context(), "greeting").Val(), "hello")
	require.ErrorContains(t, replica.Set(t.Context(), "greeting", "bye", 0).Err(), "READONLY")
	require.Equal(t, a.db.Get(t.Context(), "redis-py-replica").Val(), "slave")

	// This client only reads, so no error would make it look for the master again.
	reader := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
	defer reader.Close()
	require.NoError(t, reader.Ping(t.Context()).Err())

	for _, move := range [][2]*archivedSite{{a, b}, {b, a}} {
		from, to := move[0], move[1]
		from.changeRole(t, "demote")
		from.awaitStatus(t, "This store is demoted", false)
		to.changeRole(t, "promote")
		to.awaitIncrements(t, counters...)
		require.Eventually(t, "the reader's move", func() bool {
			return strings.Contains(reader.Info(t.Context(), "replication").Val(), "role:master")
		})
		to.awaitStatus(t, "role: primary", true)
		from.awaitStatus(t, "Another site is the primary", false)
		from.changeRole(t, "start")
		from.awaitStatus(t, "This standby follows the primary", true)
	}
}
