package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/history"
	"github.com/distributedstorage/ds/internal/test/load"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A store that the last release has made, with writes that no server has yet, becomes one of three routers,
// and then has one again. Its clients find everything there.
func TestLastReleaseBecomesGroup(t *testing.T) {
	old := programsOf(lastRelease(t))
	t.Parallel()
	dir := t.TempDir()
	one, err := testbed.NewProcesses(old, dir, timings...)
	must(t, err)
	s := &story{T: t, ctx: context.Background(), recorder: history.NewRecorder()}
	defer s.explain()
	s.continueOn(one)
	s.progress()
	s.Servers[1].Kill()
	s.Servers[2].Kill()
	s.progress()
	s.stopLoad()
	must(t, s.Stop())

	three, err := testbed.NewGroup(binaries, dir, timings...)
	must(t, err)
	three.Routers[0].Dir = one.Router.Dir
	s.continueOn(three)
	s.progress()
	s.stopLoad()
	last := s.leader()
	for _, p := range s.Routers {
		if p != last {
			must(t, p.Stop())
		}
	}
	must(t, s.Stop())

	again, err := testbed.NewProcesses(binaries, dir, append(slices.Clone(timings), "--alone")...)
	must(t, err)
	again.Router.Dir = last.Dir
	s.continueOn(again)
	s.progress()
	s.judge()
}

// continueOn goes on with other programs, on volumes that are there.
func (s *story) continueOn(store *testbed.Processes) {
	s.Helper()
	s.Cleanup(store.Close)
	must(s.T, store.Start(s.ctx))
	s.Processes, s.client = store, load.Client(store.Clients(), 0)
	s.Cleanup(func() { s.client.Close() })
	s.inSync()
	s.startLoad()
	s.Cleanup(s.stopLoad)
}

// Two of three volumes are lost. Nobody is served an empty store. The manual's way out brings everything
// back.
func TestTwoVolumesAreWiped(t *testing.T) {
	onceOn(t, beginGroup(t), func(s *story) {
		s.stopLoad()
		s.until("nothing is owed", func(ctx context.Context) (bool, string) { // else it may be lost
			c, err := testbed.AskConverged(ctx, s.client)
			return c.Converged, fmt.Sprint(c, err)
		})
		for n, p := range s.Routers {
			if p.Kill(); n > 0 {
				must(s.T, os.RemoveAll(p.Dir))
			}
		}
		for _, p := range s.Routers {
			must(s.T, p.Start())
		}
		s.until("clients are refused", func(ctx context.Context) (bool, string) {
			err := s.client.Get(ctx, "any").Err()
			if err == nil || err == redis.Nil {
				s.Fatalf("a router whose volume is lost answers %v", err)
			}
			return strings.Contains(err.Error(), "LOADING"), err.Error()
		})
		for _, p := range s.Routers {
			out, _ := exec.CommandContext(s.ctx, binaries.Dsctl, "--json", "status", "--ops", p.Args[len(p.Args)-1]).Output()
			if !strings.Contains(string(out), `"level"`) || strings.Contains(string(out), `"level": "good"`) {
				s.Errorf("%s says of a store whose volumes are lost: %s", p.Name, out)
			}
		}

		for _, p := range s.Routers {
			must(s.T, p.Stop())
		}
		left := s.Routers[0]
		args := left.Args
		i := slices.Index(args, "--routers") // and --member
		left.Args = append(slices.Delete(slices.Clone(args), i, i+4), "--alone", "--adopt")
		must(s.T, left.Start())
		s.says(left, "the store has converged")
		must(s.T, left.Stop())
		left.Args = args
		for _, p := range s.Routers {
			must(s.T, p.Start())
		}
		s.startLoad()
		s.progress()
	})
}
