package integration

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/internal/test/audit"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/leakcheck"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

var (
	binaries testbed.Binaries
	duration = flag.Duration("for", 0, "repeat each scenario for this long; 0 runs it once")
)

const (
	// waitTimeout bounds waits for events that must happen. It is generous, so that a slow machine fails no
	// test.
	waitTimeout = 90 * time.Second
	// convergeTimeout is the time that a healed store has to converge.
	convergeTimeout = 60 * time.Second
	// progressWrites is the number of acknowledged writes that shows that a fault was exercised.
	progressWrites = 150
	// minAcknowledged is the share of writes that must be acknowledged for a scenario to be conclusive.
	minAcknowledged = 0.3
)

func TestMain(m *testing.M) {
	flag.Parse()
	// Scenarios mostly wait, so run more of them than there are cores.
	_ = flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0)))
	load.SilenceRedisLog()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "ds-loopback-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if binaries, err = testbed.Build(dir, raceEnabled); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	code := m.Run()
	if err := goleak.Find(leakcheck.ClosedPool()); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return code
}

// scenario is a store under load, into which a test injects faults.
type scenario struct {
	*testing.T
	*testbed.Processes
	ctx      context.Context
	recorder *history.Recorder
	client   *redis.Client // of database 0
	stopLoad func()
}

// runScenario starts a store under load and calls inject, which must heal its faults before it returns. It
// then waits for convergence and checks the history against the disks. The test runs in parallel.
func runScenario(t *testing.T, inject func(s *scenario), settings ...string) {
	t.Helper()
	runScenarioWith(t, binaries, inject, settings...)
}

// runScenarioWith is like runScenario, but starts the store with the given binaries.
func runScenarioWith(t *testing.T, b testbed.Binaries, inject func(s *scenario), settings ...string) {
	t.Helper()
	t.Parallel()
	for end := time.Now().Add(*duration); ; {
		runOnce(t, b, inject, settings)
		if t.Failed() || !time.Now().Before(end) {
			return
		}
	}
}

// timings are at or below the defaults, to detect failures quickly. No guarantee depends on them.
var timings = []string{"--deadline", "400ms", "--heartbeat", "100ms", "--away-after", "2s", "--sweep-interval", "500ms"}

// startStore starts a store on empty volumes.
func startStore(t *testing.T, b testbed.Binaries, settings []string) *testbed.Processes {
	t.Helper()
	store, err := testbed.New(testbed.Config{Binaries: b, Dir: t.TempDir(), Proxied: true, Flags: slices.Concat(timings, settings)})
	must(t, err)
	must(t, store.Start(context.Background()))
	return store
}

func runOnce(t *testing.T, b testbed.Binaries, inject func(s *scenario), settings []string) {
	t.Helper()
	runOn(t, startStore(t, b, settings), inject)
}

// runOn runs a scenario once on a running store.
func runOn(t *testing.T, store *testbed.Processes, inject func(s *scenario)) {
	t.Helper()
	defer store.Close()
	s := &scenario{T: t, Processes: store, ctx: context.Background(), recorder: history.NewRecorder(), client: load.Client(store.Clients(), 0)}
	defer s.client.Close()
	defer s.dumpLogs()
	s.awaitInSync()
	s.startLoad()
	defer s.stopLoad()
	s.awaitProgress()
	inject(s)
	s.verify()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dumpLogs prints the last log lines of each process if the test has failed.
func (s *scenario) dumpLogs() {
	if !s.Failed() {
		return
	}
	for _, p := range slices.Concat(s.Servers, s.Routers) {
		s.Logf("%s:\n%s", p.Name, p.Tail(15))
	}
}

func (s *scenario) startLoad() {
	ctx, cancel := context.WithCancel(s.ctx)
	ended := make(chan error, 1)
	o := load.Options{
		Address: s.Clients(), Seed: uint64(time.Now().UnixNano()), Workers: 8, Rate: 100, HotKeys: 20, Databases: 2, MaxValue: 1024,
	}
	go func() { ended <- load.Run(ctx, o, s.recorder) }()
	s.stopLoad = func() {
		if cancel(); ended != nil {
			<-ended
			ended = nil
		}
	}
}

// awaitProgress waits until progressWrites more writes are acknowledged.
func (s *scenario) awaitProgress() { s.Helper(); s.awaitAcks(progressWrites) }

func (s *scenario) awaitAcks(n int64) {
	s.Helper()
	from := s.recorder.Acknowledged()
	s.until(fmt.Sprintf("%d more writes are acknowledged", n), func(context.Context) (bool, string) {
		now := s.recorder.Acknowledged()
		return now >= from+n, fmt.Sprintf("%d are; %v", now-from, s.recorder.Faults())
	})
}

func (s *scenario) until(what string, ask func(context.Context) (bool, string)) {
	s.Helper()
	must(s.T, testbed.Until(s.ctx, waitTimeout, what, ask))
}

// awaitInSync waits until every server has connected in its current incarnation and is in sync. The
// router's report alone is not enough, because it may not have noticed a restart yet.
func (s *scenario) awaitInSync() {
	s.Helper()
	for _, p := range s.Servers {
		s.awaitLog(p, `"epoch":`) // only the line about a new session has this field, in every release
	}
	must(s.T, testbed.WaitInSync(s.ctx, s.client, testbed.Servers, waitTimeout))
}

// awaitState waits until the router reports the server in the given state.
func (s *scenario) awaitState(server int, state string) {
	s.Helper()
	must(s.T, testbed.WaitForStates(s.ctx, s.client, map[int]string{server: state}, waitTimeout))
}

// awaitLog waits until the current incarnation of a process has logged text.
func (s *scenario) awaitLog(p *testbed.Program, text string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, waitTimeout)
	defer cancel()
	_, err := p.WaitForLog(ctx, text)
	must(s.T, err)
}

func (s *scenario) start(servers ...int) {
	s.Helper()
	for _, i := range servers {
		must(s.T, s.Servers[i].Start())
	}
}

func (s *scenario) startRouter() { s.Helper(); must(s.T, s.StartRouter(s.ctx)) }

// verify checks all guarantees of the healed store, and stops it.
func (s *scenario) verify() {
	s.Helper()
	s.stopLoad()
	began := time.Now()
	must(s.T, testbed.WaitConverged(s.ctx, s.client, began, convergeTimeout))
	converged := time.Since(began)
	keys := load.Touched(s.recorder.Operations())
	// ignores the per-attempt timeout, since there may be many keys
	s.until("every key is read", func(context.Context) (bool, string) {
		err := audit.Reads(s.ctx, s.Clients(), keys, s.recorder)
		return err == nil, fmt.Sprint(err)
	})
	must(s.T, s.Stop())
	for _, p := range slices.Concat(s.Servers, s.Routers) {
		s.checkLogRate(p)
	}
	final, err := s.Contents(keys)
	must(s.T, err)
	ops := s.recorder.Operations()
	for i, f := range check.Run(ops, final, check.Options{Replicas: testbed.Replicas}) {
		if i == 10 {
			break
		}
		s.Error(f)
	}
	acked, tried := s.recorder.Acknowledged(), countSentWrites(ops)
	if float64(acked) < minAcknowledged*float64(tried) {
		s.Errorf("only %d of %d writes were acknowledged: %v", acked, tried, s.recorder.Faults())
	}
	s.Logf("%d operations, %d of %d writes acknowledged, converged in %v, errors %v", len(ops), acked, tried,
		converged.Round(time.Millisecond), s.recorder.Faults())
}

// countSentWrites counts the writes that reached a router.
func countSentWrites(ops []history.Operation) (n int) {
	for _, op := range ops {
		if op.Kind != history.Read && op.Fault != "no router" {
			n++
		}
	}
	return n
}

// awaitLogAfter waits until a process has logged text after the log position mark.
func (s *scenario) awaitLogAfter(p *testbed.Program, mark int, text string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, waitTimeout)
	defer cancel()
	_, err := p.WaitForLogAfter(ctx, mark, text)
	must(s.T, err)
}

// awaitExit waits until a process exits on its own.
func (s *scenario) awaitExit(p *testbed.Program) {
	s.Helper()
	select {
	case <-p.Exited():
	case <-time.After(waitTimeout):
		s.Fatalf("%s did not exit", p.Name)
	}
}
