package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// resize wishes for another size, and waits until all has moved. Something breaks when a tenth has.
func (s *story) resize(to string, breaks func()) {
	s.Helper()
	var moves int64
	s.until("the router takes the wish for "+to, func(ctx context.Context) (bool, string) {
		size, err := testbed.AskResize(ctx, s.client, to)
		moves = size.Left
		return err == nil, fmt.Sprint(err)
	})
	must(s.T, testbed.Moved(s.ctx, s.client, moves-moves/10, patience))
	breaks()
	must(s.T, testbed.Moved(s.ctx, s.client, 0, 2*patience))
	s.progress()
}

// A store gets a fourth server, and loses another one for good. Servers are killed while copies move, and no
// client misses one.
func TestServersComeAndGo(t *testing.T) {
	tell(t, func(s *story) {
		must(t, s.Grow(4))
		s.resize("4", func() {
			s.Servers[1].Kill()
			s.progress()
			s.start(1)
		})
		s.inSync()
		s.Servers[2].Kill()
		s.resize("4 WITHOUT 2", s.progress)
		s.Servers[2].Dir = t.TempDir() // what it still has counts for nothing
		if faults := fmt.Sprint(s.recorder.Faults()); strings.Contains(faults, "NOSERVER") {
			t.Errorf("clients got %s", faults)
		}
	})
}

// The next leader goes on with what the last one was told.
func TestResizeOutlivesTheLeader(t *testing.T) {
	ofGroup(t, func(s *story) {
		must(t, s.Grow(4))
		s.resize("4", func() {
			p := s.leader()
			p.Kill()
			s.progress()
			must(t, p.Start())
		})
	})
}

// Volumes that the last release has written are resized, though the router is killed meanwhile.
func TestLastReleaseIsResized(t *testing.T) {
	old := programsOf(lastRelease(t))
	t.Parallel()
	dir := t.TempDir()
	s := &story{T: t, ctx: context.Background(), recorder: history.NewRecorder()}
	defer s.explain()
	for _, programs := range []testbed.Binaries{old, binaries} {
		store, err := testbed.NewProcesses(programs, dir, timings...)
		must(t, err)
		s.continueOn(store)
		if s.progress(); programs == old {
			s.stopLoad()
			must(t, s.Stop())
		}
	}
	must(t, s.Grow(4))
	s.resize("4", func() {
		s.KillRouter()
		s.startRouter()
	})
	s.judge()
}
