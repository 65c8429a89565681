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
	duration = flag.Duration("for", 0, "tell each story again and again for so long; 0 = once")
)

const (
	// patience ends a wait for something that must happen. It is generous: a slow machine is no
	// finding.
	patience = 90 * time.Second
	// converges is the time that a healed store has.
	converges = 60 * time.Second
	// enough writes acknowledged under a fault for it to have been met.
	enough = 150
	// leastAcknowledged is the share of the writes below which a story has proved nothing.
	leastAcknowledged = 0.3
)

func TestMain(m *testing.M) {
	flag.Parse()
	// A story waits more than it works.
	_ = flag.Set("test.parallel", strconv.Itoa(2*runtime.GOMAXPROCS(0)))
	load.Hush()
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

// story is a store under load, on which a test breaks things.
type story struct {
	*testing.T
	*testbed.Processes
	ctx      context.Context
	recorder *history.Recorder
	client   *redis.Client // of database 0
	stopLoad func()
}

// tell runs a story on a store of its own, beside others: heal, converge, compare with the disks,
// check the history.
func tell(t *testing.T, break_ func(s *story), settings ...string) {
	t.Helper()
	tellOf(t, binaries, break_, settings...)
}

// tellOf is tell with a store that certain programs begin.
func tellOf(t *testing.T, b testbed.Binaries, break_ func(s *story), settings ...string) {
	t.Helper()
	t.Parallel()
	for end := time.Now().Add(*duration); ; {
		once(t, b, break_, settings)
		if t.Failed() || !time.Now().Before(end) {
			return
		}
	}
}

// timings are at or below the defaults, so that being away is noticed soon; nothing that must hold
// depends on them.
var timings = []string{"--deadline", "400ms", "--heartbeat", "100ms", "--away-after", "2s", "--sweep-interval", "500ms"}

// begin starts a store on empty volumes.
func begin(t *testing.T, b testbed.Binaries, settings []string) *testbed.Processes {
	t.Helper()
	store, err := testbed.NewProcesses(b, t.TempDir(), slices.Concat(timings, settings)...)
	must(t, err)
	must(t, store.Start(context.Background()))
	return store
}

func once(t *testing.T, b testbed.Binaries, break_ func(s *story), settings []string) {
	t.Helper()
	onceOn(t, begin(t, b, settings), break_)
}

// onceOn tells a story on a store that was started.
func onceOn(t *testing.T, store *testbed.Processes, break_ func(s *story)) {
	t.Helper()
	defer store.Close()
	s := &story{T: t, Processes: store, ctx: context.Background(), recorder: history.NewRecorder(), client: load.Client(store.Clients(), 0)}
	defer s.client.Close()
	defer s.explain()
	s.inSync()
	s.startLoad()
	defer s.stopLoad()
	s.progress()
	break_(s)
	s.judge()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// explain shows what the programs said last if the story went wrong.
func (s *story) explain() {
	if !s.Failed() {
		return
	}
	for _, p := range slices.Concat(s.Servers, s.Routers) {
		s.Logf("%s:\n%s", p.Name, p.Tail(15))
	}
}

func (s *story) startLoad() {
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

// progress waits until enough writes more are acknowledged.
func (s *story) progress() { s.Helper(); s.acknowledged(enough) }

func (s *story) acknowledged(n int64) {
	s.Helper()
	from := s.recorder.Acknowledged()
	s.until(fmt.Sprintf("%d more writes are acknowledged", n), func(context.Context) (bool, string) {
		now := s.recorder.Acknowledged()
		return now >= from+n, fmt.Sprintf("%d are; %v", now-from, s.recorder.Faults())
	})
}

func (s *story) until(what string, ask func(context.Context) (bool, string)) {
	s.Helper()
	must(s.T, testbed.Until(s.ctx, patience, what, ask))
}

// inSync waits until the router sees every server in sync in this life of it: of one just killed
// and started again, a router that has not noticed yet says so too.
func (s *story) inSync() {
	s.Helper()
	for _, p := range s.Servers {
		s.says(p, "session stands")
	}
	must(s.T, testbed.AllInSync(s.ctx, s.client, testbed.Servers, patience))
}

// state waits until the server is in the state.
func (s *story) state(server int, state string) {
	s.Helper()
	must(s.T, testbed.States(s.ctx, s.client, map[int]string{server: state}, patience))
}

// says waits until the program has said it in this life.
func (s *story) says(p *testbed.Program, text string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	_, err := p.Says(ctx, text)
	must(s.T, err)
}

func (s *story) start(servers ...int) {
	s.Helper()
	for _, i := range servers {
		must(s.T, s.Servers[i].Start())
	}
}

func (s *story) startRouter() { s.Helper(); must(s.T, s.StartRouter(s.ctx)) }

// judge demands that the store, healed by now, keeps every promise.
func (s *story) judge() {
	s.Helper()
	s.stopLoad()
	began := time.Now()
	must(s.T, testbed.Converged(s.ctx, s.client, began, converges))
	converged := time.Since(began)
	keys := load.Touched(s.recorder.Operations())
	s.until("every key is answered", func(context.Context) (bool, string) { // however many there are
		err := audit.Reads(s.ctx, s.Clients(), keys, s.recorder)
		return err == nil, fmt.Sprint(err)
	})
	must(s.T, s.Stop())
	for _, p := range slices.Concat(s.Servers, s.Routers) {
		s.modest(p)
	}
	final, err := s.Contents(keys)
	must(s.T, err)
	ops := s.recorder.Operations()
	for i, f := range check.Run(ops, final, check.Options{Copies: testbed.Copies}) {
		if i == 10 {
			break
		}
		s.Error(f)
	}
	acked, tried := s.recorder.Acknowledged(), sent(ops)
	if float64(acked) < leastAcknowledged*float64(tried) {
		s.Errorf("only %d of %d writes were acknowledged: %v", acked, tried, s.recorder.Faults())
	}
	s.Logf("%d operations, %d of %d writes acknowledged, converged in %v, errors %v", len(ops), acked, tried,
		converged.Round(time.Millisecond), s.recorder.Faults())
}

// sent counts the writes that reached a router.
func sent(ops []history.Operation) (n int) {
	for _, op := range ops {
		if op.Kind != history.Read && op.Fault != "no router" {
			n++
		}
	}
	return n
}

// saysAfter waits until the program has said it behind the mark.
func (s *story) saysAfter(p *testbed.Program, mark int, text string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	_, err := p.SaysAfter(ctx, mark, text)
	must(s.T, err)
}

// ends waits until the program ends by itself.
func (s *story) ends(p *testbed.Program) {
	s.Helper()
	select {
	case <-p.Ended():
	case <-time.After(patience):
		s.Fatalf("%s goes on", p.Name)
	}
}
