package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// A store of the last release, with buffered writes, is converted to three routers and back to one. No data
// may be lost.
func TestLastReleaseBecomesGroup(t *testing.T) {
	old := binariesOf(lastRelease(t))
	t.Parallel()
	startStore(t, old, 1).underLoad(robustness.Scenario{}, func(s *scenario) {
		s.Servers[1].Kill()
		s.Servers[2].Kill()
		s.awaitProgress()
		s.continueOn(3, s.Router)
		s.run.StopLoad()
		last := s.leader()
		for _, p := range s.Routers {
			if p != last {
				require.NoError(t, p.Stop())
			}
		}
		s.continueOn(1, last, "--alone")
	})
}

// continueOn stops the store, and continues the scenario with today's binaries on its volumes. The first
// router gets the volume of former.
func (s *scenario) continueOn(routers int, former *testbed.Program, settings ...string) {
	s.Helper()
	s.run.StopLoad()
	require.NoError(s.T, s.Stop())
	next := defineStore(s.T, testbed.Config{Dir: filepath.Dir(former.Dir), Routers: routers, Flags: slices.Concat(timings, settings)})
	next.Router.Dir = former.Dir
	s.Processes, s.client, s.run.Store = next.Processes, next.client, robustness.Local{Processes: next.Processes}
	require.NoError(s.T, s.StartInSync(s.ctx))
	s.run.StartLoad(s.ctx)
	s.awaitProgress()
}

// Two of three router volumes are lost. The routers must not serve an empty store, and the manual's
// recovery procedure must restore all data.
//
//test:full
func TestTwoVolumesAreWiped(t *testing.T) {
	t.Parallel()
	startStore(t, binaries, 3).underLoad(robustness.Scenario{}, func(s *scenario) {
		s.run.StopLoad()
		s.until("no hints are pending", func(ctx context.Context) (bool, string) { // pending hints could be lost
			c, err := testbed.QueryConverged(ctx, s.client)
			return c.Converged, fmt.Sprint(c, err)
		})
		for n, p := range s.Routers {
			if p.Kill(); n > 0 {
				require.NoError(s.T, os.RemoveAll(p.Dir))
			}
		}
		for _, p := range s.Routers {
			require.NoError(s.T, p.Start())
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
			require.NoError(s.T, p.Stop())
		}
		left := s.Routers[0]
		args := left.Args
		i := slices.Index(args, "--routers") // and --member
		left.Args = append(slices.Delete(slices.Clone(args), i, i+4), "--alone", "--adopt")
		require.NoError(s.T, left.Start())
		s.awaitLog(left, "the store has converged")
		require.NoError(s.T, left.Stop())
		left.Args = args
		for _, p := range s.Routers {
			require.NoError(s.T, p.Start())
		}
		s.run.StartLoad(s.ctx)
		s.awaitProgress()
	})
}
