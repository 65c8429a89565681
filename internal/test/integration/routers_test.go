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

// A store of the last release, with buffered writes, is converted to three routers and back to one. No data
// may be lost.
func TestLastReleaseBecomesGroup(t *testing.T) {
	old := binariesOf(lastRelease(t))
	t.Parallel()
	dir := t.TempDir()
	one, err := testbed.New(testbed.Config{Binaries: old, Dir: dir, Proxied: true, Flags: timings})
	must(t, err)
	s := &scenario{T: t, ctx: context.Background(), recorder: history.NewRecorder()}
	defer s.dumpLogs()
	s.continueOn(one)
	s.awaitProgress()
	s.Servers[1].Kill()
	s.Servers[2].Kill()
	s.awaitProgress()
	s.stopLoad()
	must(t, s.Stop())

	three, err := testbed.New(testbed.Config{Binaries: binaries, Dir: dir, Routers: 3, Proxied: true, Flags: timings})
	must(t, err)
	three.Routers[0].Dir = one.Router.Dir
	s.continueOn(three)
	s.awaitProgress()
	s.stopLoad()
	last := s.leader()
	for _, p := range s.Routers {
		if p != last {
			must(t, p.Stop())
		}
	}
	must(t, s.Stop())

	again, err := testbed.New(testbed.Config{Binaries: binaries, Dir: dir, Proxied: true, Flags: append(slices.Clone(timings), "--alone")})
	must(t, err)
	again.Router.Dir = last.Dir
	s.continueOn(again)
	s.awaitProgress()
	s.verify()
}

// continueOn continues the scenario with other processes on the existing volumes.
func (s *scenario) continueOn(store *testbed.Processes) {
	s.Helper()
	s.Cleanup(store.Close)
	must(s.T, store.Start(s.ctx))
	s.Processes, s.client = store, load.Client(store.Clients(), 0)
	s.Cleanup(func() { s.client.Close() })
	s.awaitInSync()
	s.startLoad()
	s.Cleanup(s.stopLoad)
}

// Two of three router volumes are lost. The routers must not serve an empty store, and the manual's
// recovery procedure must restore all data.
func TestTwoVolumesAreWiped(t *testing.T) {
	runOn(t, startGroup(t), func(s *scenario) {
		s.stopLoad()
		s.until("no hints are pending", func(ctx context.Context) (bool, string) { // pending hints could be lost
			c, err := testbed.QueryConverged(ctx, s.client)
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
			out, _ := exec.CommandContext(s.ctx, binaries.Dsctl, "--json", "status", "--ops", p.Flag("--ops")).Output()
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
		s.awaitLog(left, "the store has converged")
		must(s.T, left.Stop())
		left.Args = args
		for _, p := range s.Routers {
			must(s.T, p.Start())
		}
		s.startLoad()
		s.awaitProgress()
	})
}
