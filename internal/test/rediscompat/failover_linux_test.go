package rediscompat

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/distributedstorage/ds/internal/test/require"
)

// failoverClient is a program in testdata/failover. Its last argument is its name, which is also its key.
type failoverClient struct {
	name     string
	run      []string
	packages string // required Debian packages
	cluster  bool   // it needs --cluster, and otherwise --sentinel
	always   bool   // runs without DS_CLIENTS=all
}

var (
	runGo     = []string{"./clients"}
	runPython = []string{"/usr/bin/python3", "clients.py"}
	runPHP    = []string{"php", "-d", "openssl.cafile=ca.pem", "clients.php"}
)

var failoverClients = []failoverClient{
	{name: "go-redis", run: runGo, always: true},
	{name: "rueidis", run: runGo, always: true},
	{name: "redis-py", run: runPython, packages: "python3-redis", always: true},
	{name: "kombu", run: runPython, packages: "python3-kombu python3-redis"},
	{name: "redis-rb", run: []string{"/usr/bin/ruby", "clients.rb"}, packages: "ruby-redis"},
	{name: "phpredis", run: runPHP, packages: "php-cli php-redis", always: true},
	{name: "predis", run: runPHP, packages: "php-cli php-predis"},
	{name: "haproxy", run: runPython, packages: "haproxy python3-redis"},
	{name: "go-redis-cluster", run: runGo, cluster: true},
	{name: "rueidis-cluster", run: runGo, cluster: true},
	{name: "phpredis-cluster", run: runPHP, packages: "php-cli php-redis", cluster: true},
	{name: "predis-cluster", run: runPHP, packages: "php-cli php-predis", cluster: true},
}

// leaderFault is a failure of router 0.
type leaderFault struct {
	name        string
	limit       time.Duration // for a client's pause in writes
	cause, heal func(*testing.T, *site)
}

var deadHost = leaderFault{
	"dead host", 10 * time.Second,
	func(t *testing.T, s *site) { s.unplug(t, 0) }, func(t *testing.T, s *site) { s.plug(t, 0) },
}

var leaderFaults = []leaderFault{
	{
		"killed leader", 3 * time.Second,
		func(_ *testing.T, s *site) { s.routers[0].Kill() }, func(t *testing.T, s *site) { require.NoError(t, s.routers[0].Start()) },
	},
	{
		"frozen leader", 10 * time.Second,
		func(t *testing.T, s *site) { require.NoError(t, s.routers[0].Signal(syscall.SIGSTOP)) },
		func(t *testing.T, s *site) { require.NoError(t, s.routers[0].Signal(syscall.SIGCONT)) },
	},
	deadHost,
}

// TestFailoverOfClients runs the examples of docs/connecting.md side by side while the leader fails. Every
// client must write again in time, and no counter may go back. By default a few Sentinel clients go through
// one fault, with TLS. This command runs all clients through all faults:
//
//	make clients
func TestFailoverOfClients(t *testing.T) {
	all := os.Getenv("DS_CLIENTS") == "all"
	for _, name := range []string{"sentinel", "sentinel-tls", "cluster", "cluster-tls"} {
		t.Run(name, func(t *testing.T) {
			cluster, faults, flag := strings.HasPrefix(name, "cluster"), leaderFaults, "--sentinel=:26379"
			if !all && name != "sentinel-tls" {
				t.Skip("skipped: make clients runs it")
			} else if !all {
				faults = []leaderFault{deadHost}
			} else if cluster {
				flag = "--cluster"
			}
			clients := slices.DeleteFunc(slices.Clone(failoverClients), func(c failoverClient) bool {
				return c.cluster != cluster || !c.always && !all
			})
			for _, c := range clients {
				needPackages(t, strings.Fields(c.packages))
			}
			s := startSite(t, strings.HasSuffix(name, "-tls"), flag)
			s.installExamples(t)
			s.buildGoClients(t)
			s.restoreOrder(t)
			if all && !cluster {
				s.startCounter(t, "HAProxy", "/usr/sbin/haproxy", "-db", "-f", "haproxy.cfg")
			}
			latest := map[string]int{}
			for _, f := range faults {
				if cluster {
					s.checkCluster(t)
				}
				s.runFault(t, f, clients, latest, all)
			}
			if all && !cluster {
				s.runCelery(t)
			}
		})
	}
}

// runFault starts the clients anew, so that none has learned to avoid router 0, and takes them through a
// fault. With heal they also go through its end, and the return of the leadership. latest holds the counters.
func (s *site) runFault(t *testing.T, f leaderFault, clients []failoverClient, latest map[string]int, heal bool) {
	var counters []*counter
	for _, c := range clients {
		counters = append(counters, s.startCounter(t, c.name, append(slices.Clone(c.run), c.name)...))
	}
	for _, c := range counters {
		c.awaitWrites(t, time.Time{})
	}
	f.cause(t, s)
	checkPauses(t, f.name, counters, time.Now(), f.limit)
	if heal {
		healed := time.Now()
		f.heal(t, s)
		s.restoreOrder(t)
		restored := time.Now()
		for _, c := range counters {
			c.awaitWrites(t, restored)
		}
		checkPauses(t, "recovery", counters, healed, f.limit)
	}
	for _, c := range counters {
		c.stop()
		for _, value := range c.values {
			if value <= latest[c.name] {
				t.Errorf("%s, %s: the counter went from %d to %d", f.name, c.name, latest[c.name], value)
			}
			latest[c.name] = value
		}
	}
}

// checkPauses waits until all clients write after an event, and checks their longest pauses since then.
func checkPauses(t *testing.T, event string, counters []*counter, since time.Time, limit time.Duration) {
	for _, c := range counters {
		c.awaitWrites(t, since)
	}
	var report []string
	for _, c := range counters { // again, because a fast client may have paused once more
		pause := c.awaitWrites(t, since)
		if report = append(report, fmt.Sprintf("%s %.1f", c.name, pause.Seconds())); pause > limit {
			c.mu.Lock()
			t.Errorf("%s: %s made no write for %v; the limit is %v\n%s", event, c.name, pause, limit, strings.Join(c.log, "\n"))
			c.mu.Unlock()
		}
	}
	t.Logf("%s: seconds without a write: %s", event, strings.Join(report, ", "))
	if t.Failed() {
		t.FailNow()
	}
}

// checkCluster runs redis-cli --cluster check at each router.
func (s *site) checkCluster(t *testing.T) {
	for n := range s.routers {
		argv := []string{"redis-cli", "--cluster", "check", fmt.Sprintf("router-%d:6379", n)}
		if s.password != "" {
			argv = []string{"redis-cli", "--tls", "--cacert", "ca.pem", "-a", s.password, "--cluster", "check", fmt.Sprintf("router-%d:6390", n)}
		}
		out, err := s.clients.command(t.Context(), s.dir, argv...).CombinedOutput()
		for _, want := range []string{"2 additional replica(s)", "All nodes agree about slots configuration", "All 16384 slots covered"} {
			if err != nil || !strings.Contains(string(out), want) {
				t.Fatalf("%q: %v; the output lacks %q:\n%s", argv, err, want, out)
			}
		}
	}
}

// runCelery lets the leader's host die twice: while a worker runs a job and a producer enqueues more, and
// while the worker waits. The same processes must go on, and every acknowledged job must be done. The worker
// is not popping a job at those moments, because Celery would lose that job, as it does with Redis.
func (s *site) runCelery(t *testing.T) {
	needPackages(t, []string{"python3-celery"})
	worker := s.startCounter(t, "Celery worker", "/usr/bin/python3", "jobs.py", "worker")
	startProducer := func() *counter {
		return s.startCounter(t, "Celery producer", "/usr/bin/python3", "jobs.py", "producer")
	}
	drain := func(producer *counter) {
		producer.stop()
		worker.await(t, "all acknowledged jobs are done", func() bool {
			return !slices.ContainsFunc(producer.values, func(job int) bool { return !slices.Contains(worker.values, job) })
		})
		t.Logf("Celery: %d jobs acknowledged", len(producer.values))
	}
	producer := startProducer()
	worker.awaitWrites(t, time.Time{})
	hold := filepath.Join(s.dir, "hold")
	require.NoError(t, os.WriteFile(hold, nil, 0o644))
	worker.await(t, "a job is running", func() bool {
		return slices.ContainsFunc(worker.log, func(line string) bool { return strings.HasSuffix(line, " holding") })
	})
	s.unplug(t, 0)
	died := time.Now()
	require.NoError(t, os.Remove(hold))
	checkPauses(t, "dead host, busy worker", []*counter{producer, worker}, died, 30*time.Second)
	drain(producer)

	s.plug(t, 0)
	s.restoreOrder(t)
	s.awaitWaitingWorker(t)
	s.unplug(t, 0)
	died = worker.restart() // the next producer numbers its jobs from 1 again
	producer = startProducer()
	checkPauses(t, "dead host, waiting worker", []*counter{worker}, died, 30*time.Second)
	drain(producer)
}
