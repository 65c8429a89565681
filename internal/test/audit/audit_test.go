package audit

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/distributedstorage/ds/embed"
	"github.com/distributedstorage/ds/embed/embedtest"
	"github.com/distributedstorage/ds/internal/test/check"
	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/leakcheck"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const limit = 30 * time.Second

func TestMain(m *testing.M) {
	load.SilenceRedisLog()
	goleak.VerifyTestMain(m, leakcheck.ClosedPool())
}

// inProcess adapts an embedded store to Controller.
type inProcess struct {
	*embedtest.Cluster
	down map[int]bool
}

const router = "router"

func number(service string) (n int) {
	fmt.Sscanf(service, "server-%d", &n)
	return n
}

func (s *inProcess) Stop(_ context.Context, _ string) error {
	s.StopRouter()
	return nil
}

func (s *inProcess) Kill(_ context.Context, service string) error {
	s.KillServer(number(service))
	s.down[number(service)] = true
	return nil
}

func (s *inProcess) Start(_ context.Context, service string) error {
	if service == router {
		s.StartRouter()
		return nil
	}
	if s.down[number(service)] {
		delete(s.down, number(service))
		s.StartServer(number(service))
	}
	return nil
}

func (s *inProcess) audit(t *testing.T, recorder *history.Recorder) []check.Finding {
	t.Helper()
	final, err := Audit{
		Stack: s, Address: s.Router().ClientsAddr(), Servers: 3, Timeout: limit, Routers: []string{router},
		Service: func(n int) string { return fmt.Sprintf("server-%d", n) }, Logf: t.Logf,
	}.Run(context.Background(), load.Touched(recorder.Operations()), recorder)
	if err != nil {
		t.Fatal(err)
	}
	return check.Run(recorder.Operations(), final, check.Options{Replicas: 2})
}

// startLoad runs clients until stop is called.
func startLoad(t *testing.T, s *inProcess) (recorder *history.Recorder, stop func()) {
	t.Helper()
	recorder = history.NewRecorder()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() {
		ended <- load.Run(ctx, load.Options{
			Address: s.Router().ClientsAddr(), Seed: 1, Workers: 6, Rate: 200, HotKeys: 20, Databases: 2, MaxValue: 200,
		}, recorder)
	}()
	return recorder, func() {
		t.Helper()
		cancel()
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
	}
}

// awaitAcks waits until the given number of further writes are acknowledged.
func awaitAcks(t *testing.T, recorder *history.Recorder, more int64) {
	t.Helper()
	want := recorder.Acknowledged() + more
	err := testbed.Until(context.Background(), limit, "writes are acknowledged", func(context.Context) (bool, string) {
		return recorder.Acknowledged() >= want, fmt.Sprint(recorder.Acknowledged(), recorder.Faults())
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestWalk runs the walk scenario without containers, with the same clients, audit and checks.
func TestWalk(t *testing.T) {
	s := &inProcess{embedtest.New(t, embed.RouterConfig{}), map[int]bool{}}
	recorder, stop := startLoad(t, s)
	awaitAcks(t, recorder, 50)
	s.KillServer(1)
	awaitAcks(t, recorder, 100)
	s.KillServer(2)
	awaitAcks(t, recorder, 100)
	s.KillRouter()
	s.StartRouter()
	awaitAcks(t, recorder, 100)
	s.StartServer(2)
	awaitAcks(t, recorder, 50)
	s.StartServer(1)
	awaitAcks(t, recorder, 50)
	stop()
	s.AwaitConverged()
	if found := s.audit(t, recorder); len(found) != 0 {
		t.Fatalf("findings on a correct store: %v", found)
	}
}

// TestLossIsNamed removes one key from one replica, with anti-entropy off.
func TestLossIsNamed(t *testing.T) {
	s := &inProcess{embedtest.New(t, embed.RouterConfig{Sweep: embed.SweepOff}), map[int]bool{}}
	recorder, stop := startLoad(t, s)
	awaitAcks(t, recorder, 100)
	stop()
	victim := writeOnceKey(t, recorder)
	database, key := load.Split(victim)
	server := s.Copies(database, key)[0]
	s.KillServer(server)
	s.Lose(server, database, key)
	s.StartServer(server)
	s.AwaitInSync()

	found := s.audit(t, recorder)
	if check.Keys(found, check.NoLoss) != 1 || check.Keys(found, check.Conv) != 1 {
		t.Fatalf("the loss of %s from server %d was not reported: %v", victim, server, found)
	}
	for _, f := range found {
		if f.Key != victim || !strings.Contains(f.Reason, fmt.Sprintf("server %d holds nothing", server)) {
			t.Errorf("%s was lost from server %d, but got the unrelated finding: %v", victim, server, f)
		}
	}
}

// TestLostBufferIsNamed loses the router's volume while writes are buffered. The replacement router
// recovers from the servers, which never saw those writes.
func TestLostBufferIsNamed(t *testing.T) {
	s := &inProcess{embedtest.New(t, embed.RouterConfig{}), map[int]bool{}}
	recorder, stop := startLoad(t, s)
	awaitAcks(t, recorder, 50)
	s.KillServer(0)
	s.KillServer(1)
	awaitAcks(t, recorder, 100)
	stop()
	s.KillRouter()
	if err := os.RemoveAll(filepath.Join(filepath.Dir(s.Dir(0)), router)); err != nil {
		t.Fatal(err)
	}
	s.StartServer(0)
	s.StartServer(1)
	s.Adopt()
	s.StartRouter()
	s.AwaitInSync()
	s.AwaitConverged()
	s.StopRouter()
	s.EndAdoption() // otherwise the router would wait for the servers that the audit stops
	s.StartRouter()
	s.AwaitInSync()

	found := s.audit(t, recorder)
	if check.Keys(found, check.NoLoss) == 0 {
		t.Fatalf("the buffer was lost, but no loss was reported: %v", found)
	}
	for _, f := range found {
		if database, key := load.Split(f.Key); !slices.Equal(s.Copies(database, key), []int{0, 1}) {
			t.Errorf("the buffer held the keys of servers 0 and 1, but got the unrelated finding: %v", f)
		}
	}
}

// writeOnceKey returns an acknowledged key that is written only once.
func writeOnceKey(t *testing.T, recorder *history.Recorder) string {
	t.Helper()
	for _, op := range recorder.Operations() {
		if op.Kind == history.Write && op.Outcome == history.OK && strings.Contains(op.Key, "once-") {
			return op.Key
		}
	}
	t.Fatal("nothing was written")
	return ""
}
