package integration

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// knowsDocuments reports whether the last release is 0.5.0 or later, and so has kv.LevelDocuments.
func knowsDocuments(t *testing.T) bool {
	_, err := os.Stat(filepath.Join(lastRelease(t), "internal/kv/format_level.go"))
	return err == nil
}

// releaseWithoutDocuments returns the binaries of the last release. It skips the test if that has
// kv.LevelDocuments.
func releaseWithoutDocuments(t *testing.T) testbed.Binaries {
	t.Helper()
	if knowsDocuments(t) {
		t.Skip("that release has JSON")
	}
	return binariesOf(lastRelease(t))
}

// tryDsctl returns the output of a command of today's dsctl, also if it fails.
func tryDsctl(ctx context.Context, address string, args ...string) string {
	return tryDsctlOf(ctx, binaries, address, args...)
}

func tryDsctlOf(ctx context.Context, b testbed.Binaries, address string, args ...string) string {
	out, _ := exec.CommandContext(ctx, b.Dsctl, append(args, "--addr", address)...).CombinedOutput()
	return string(out)
}

// awaitDsctl repeats a command of today's dsctl until its output contains the text.
func (s *scenario) awaitDsctl(command, text string) {
	s.Helper()
	s.until(fmt.Sprintf("dsctl %s says %q", command, text), func(ctx context.Context) (bool, string) {
		s.replaceOutdatedLeader()
		out := tryDsctl(ctx, s.Clients(), command)
		return strings.Contains(out, text), out
	})
}

func (s *scenario) awaitRefusedUpgrade(processes string) {
	s.Helper()
	s.awaitDsctl("upgrade-format", "UPGRADE JSON documents and paged strings need release 0.5.0 or later on "+processes+";")
}

// upgradeFormat raises the level of a store whose processes are all upgraded and connected. Only one
// attempt can report the rise, so each has time to finish, unlike those of awaitDsctl.
func (s *scenario) upgradeFormat() {
	s.Helper()
	s.until("the level has not risen by itself", func(ctx context.Context) (bool, string) {
		out := tryDsctl(ctx, s.Clients(), "status")
		for level := range max(findLastLevel(s.T), kv.LevelCollections) + 1 {
			if strings.Contains(out, fmt.Sprint("format: level ", int(level))) {
				return true, out
			}
		}
		return false, out
	})
	mayLoseReply := len(s.Routers) > 1 // to an election, after which the request is repeated
	s.until("dsctl raises the format level", func(context.Context) (bool, string) {
		out := tryDsctl(s.ctx, s.Clients(), "upgrade-format", "--timeout", "1m")
		newest := fmt.Sprint(int(kv.NewestLevel))
		isRepeated := mayLoseReply && strings.Contains(out, "The format level is already "+newest)
		return isRepeated || strings.Contains(out, "The format level is now "+newest), out
	})
}

// A store can go back until the operator raises its level, which waits for the last server's upgrade.
func TestLastReleaseAndUpgradeFormat(t *testing.T) {
	old := releaseWithoutDocuments(t)
	t.Parallel()
	startStore(t, old, 1).underLoad(robustness.Scenario{RegistersOnly: true}, func(s *scenario) {
		s.replaceServers(binaries)
		s.replaceRouter(binaries)
		db := sampleDatabase(t, s.Clients())
		require.NoError(t, db.SetBit(s.ctx, "bits", 4<<20, 1).Err())
		require.NoError(t, db.SetBit(s.ctx, "bits", 0, 1).Err())
		s.awaitDsctl("status", "Large strings are rewritten for each edit")
		if err := db.Do(s.ctx, "JSON.SET", "early", "$", "1").Err(); err == nil || !strings.Contains(err.Error(), "dsctl upgrade-format") {
			t.Errorf("JSON.SET before the upgrade: %v", err)
		}
		s.replaceRouter(old)
		s.replaceServers(old)
		expectReplies(t, s.Clients(), 9, map[string]string{"STRLEN bits": "524289"})

		s.replaceRouter(binaries)
		s.awaitRefusedUpgrade("server 0, server 1, server 2")
		s.replaceServers(binaries)
		s.restartServer(2, old.Server)
		require.NoError(t, s.Servers[2].Stop())
		s.awaitRefusedUpgrade("server 2 (not connected)")
		s.Servers[2].Binary = binaries.Server
		s.start(2)
		s.awaitInSync()
		s.upgradeFormat()

		for n, p := range s.Servers { // they hold no record of the new level
			require.NoError(t, p.Stop())
			if knowsGroups(t) { // release 0.1.0 does not read a server's marker
				s.wantRefusedVolume(p, old.Server, kv.NewestLevel)
			}
			s.start(n)
			s.awaitInSync()
		}
		documents := sampledata.Documents("new")
		documents.Write(t, sampleDatabase(t, s.Clients()))
		s.wantRefusedServer(1, old.Server)
		require.NoError(t, s.Router.Stop())
		s.wantRefusedVolume(s.Router, old.Router, kv.NewestLevel)
		s.startRouter()
		s.awaitInSync()
		documents.Check(t, sampleDatabase(t, s.Clients()))
	})
}

func TestLastReleaseRouterAndUpgradeFormat(t *testing.T) {
	old := releaseWithoutDocuments(t)
	if !knowsGroups(t) {
		t.Skip("that release has one router")
	}
	t.Parallel()
	startStore(t, old, 3).underLoad(robustness.Scenario{RegistersOnly: true}, func(s *scenario) {
		s.upgradeAllButRouter2()
		s.awaitRefusedUpgrade("router 2")

		require.NoError(t, s.Routers[2].Stop())
		s.awaitRefusedUpgrade("router 2")
		for _, p := range s.Routers[:2] { // they forget the release of router 2
			require.NoError(t, p.Stop())
			require.NoError(t, p.Start())
		}
		s.awaitRefusedUpgrade("router 2 (not connected)")
		s.Routers[2].Binary = binaries.Router
		require.NoError(t, s.Routers[2].Start())
		s.moveLead(0)
		s.upgradeFormat()
		s.routersCaughtUp()
		s.wantRefusedRouters(old.Router, kv.NewestLevel)
		s.moveLead(2)
		sampledata.Documents("new").Write(t, sampleDatabase(t, s.Clients()))
	})
}

func TestLastReleaseContainerAndUpgradeFormat(t *testing.T) {
	releaseBelowNewestLevel(t)
	old := releaseWithCommand(t, "archive")
	t.Parallel()
	dir := t.TempDir()
	c := startContainer(t, old, dir)
	sendCommands(t, c.address, "SET key value")
	require.NoError(t, c.Stop())
	oldProgram := c.Program

	c = startContainer(t, binaries, dir)
	advisesUpgrade := func(ctx context.Context) (bool, string) {
		out := tryDsctl(ctx, c.address, "status")
		return strings.Contains(out, "see dsctl upgrade-format"), out
	}
	require.NoError(t, testbed.Until(t.Context(), waitTimeout, "the status advises the upgrade", advisesUpgrade))
	runDsctl(t, binaries, "--addr", c.address, "upgrade-format")
	sendCommands(t, c.address, "JSON.SET document $ [1]")
	c.Kill()

	require.NoError(t, oldProgram.Start())
	require.Success(t)(oldProgram.WaitForLog(t.Context(), "written by release "+kv.NewestLevel.Traits().Release+" or later"))
	oldProgram.Kill()
	c = startContainer(t, binaries, dir)
	expectReplies(t, c.address, 0, map[string]string{"GET key": "value", "JSON.GET document": "[1]"})
}

// A store that is created with one process of an earlier release stays within that release's formats.
func TestLastReleaseJoinsANewStore(t *testing.T) {
	old := releaseWithoutDocuments(t)
	t.Parallel()
	for _, routers := range selectLayouts(1, 3) {
		name := map[int]string{1: "server", 3: "router"}[routers]
		t.Run(name, func(t *testing.T) {
			s := defineStore(t, testbed.Config{Routers: routers, Flags: timings})
			switch {
			case name == "server":
				s.Servers[2].Binary = old.Server
			case knowsGroups(t):
				s.Routers[2].Binary = old.Router
			default:
				t.Skip("that release has one router")
			}
			require.NoError(t, s.StartInSync(s.ctx))
			if routers > 1 {
				s.routersCaughtUp()
				require.NoError(t, s.MoveLead(s.ctx, 0))
			}
			s.awaitRefusedUpgrade(name + " 2")
			s.awaitDsctl("status", "format: level 0")
		})
	}
}
