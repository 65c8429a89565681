package integration

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// findLastLevel returns the newest format level of the last release.
func findLastLevel(t *testing.T) kv.FormatLevel {
	levels, _ := os.ReadFile(filepath.Join(lastRelease(t), "internal/kv/format_level.go"))
	for level := kv.NewestLevel; level >= kv.LevelDocuments; level-- {
		if strings.Contains(string(levels), `{"`+level.Traits().Release+`",`) {
			return level
		}
	}
	if knowsCollections(t) {
		return kv.LevelCollections
	}
	return kv.LevelStrings
}

// endsAtLevelDocuments reports whether the last release's newest level is kv.LevelDocuments.
func endsAtLevelDocuments(t *testing.T) bool { return findLastLevel(t) == kv.LevelDocuments }

// knowsLevelSites reports whether the last release is 0.6.0 or later.
func knowsLevelSites(t *testing.T) bool { return findLastLevel(t) >= kv.LevelSites }

// knowsLevelEdits reports whether the last release is 0.7.0 or later.
func knowsLevelEdits(t *testing.T) bool { return findLastLevel(t) >= kv.LevelEdits }

// releaseAtLevelDocuments returns the binaries of the last release. It skips the test unless that release's
// newest level is kv.LevelDocuments.
func releaseAtLevelDocuments(t *testing.T) testbed.Binaries {
	t.Helper()
	if !endsAtLevelDocuments(t) {
		t.Skip("that release has another format level")
	}
	return binariesOf(lastRelease(t))
}

// releaseBelowNewestLevel returns the binaries of the last release. It skips the test if that has kv.NewestLevel.
func releaseBelowNewestLevel(t *testing.T) testbed.Binaries {
	t.Helper()
	if findLastLevel(t) == kv.NewestLevel {
		t.Skip("that release has the newest format level")
	}
	return binariesOf(lastRelease(t))
}

// awaitReportedRelease waits until a process of that release has connected. Until then, the leader goes by the release
// that the process ran before.
func (s *scenario) awaitReportedRelease(release string) {
	s.Helper()
	s.until("the status shows a process of release "+release, func(ctx context.Context) (bool, string) {
		out := tryDsctl(ctx, s.Clients(), "--json", "status")
		return strings.Contains(out, `"version": "`+release), out
	})
}

// A new store with one process of release 0.5.0 or later has the level of that release. It keeps that level after the
// upgrade of that process, and so admits the release again, until the operator raises the level.
func TestLastReleaseKeepsANewStoreAtItsLevel(t *testing.T) {
	old, level := releaseBelowNewestLevel(t), findLastLevel(t)
	if level < kv.LevelDocuments {
		t.Skip("TestLastReleaseJoinsANewStore covers that release")
	}
	t.Parallel()
	for _, routers := range selectLayouts(3, 1) {
		name := map[int]string{1: "server", 3: "router"}[routers]
		t.Run(name, func(t *testing.T) {
			s := defineStore(t, testbed.Config{Routers: routers, Flags: timings})
			p, earlier, joined := s.Servers[2], old.Server, "session established"
			if routers > 1 {
				p, earlier, joined = s.Routers[2], old.Router, "this router follows"
			}
			current := p.Binary
			awaitCaughtUp := func() {
				s.awaitInSync()
				if routers > 1 {
					s.routersCaughtUp()
				}
			}
			restartAs := func(binary string) {
				require.NoError(t, p.Stop())
				p.Binary = binary
				require.NoError(t, p.Start())
				s.awaitLog(p, joined)
				awaitCaughtUp()
			}
			p.Binary = earlier
			require.NoError(t, s.StartInSync(s.ctx))
			next := (level + 1).Traits()
			refusal := fmt.Sprintf("UPGRADE %s need release %s or later on %s 2;", next.Records, next.Release, name)
			s.awaitDsctl("upgrade-format", refusal)
			data := typesOfLastRelease(t, "new")
			data.Write(t, sampleDatabase(t, s.Clients()))

			restartAs(current)
			s.awaitDsctl("status", fmt.Sprint("format: level ", int(level)))
			restartAs(earlier)
			if level != kv.LevelSites { // release 0.6.1 reports the version 0.7.0-dev
				s.awaitReportedRelease(level.Traits().Release)
				s.awaitDsctl("upgrade-format", refusal)
			}
			restartAs(current)
			s.upgradeFormat()
			awaitCaughtUp()
			require.NoError(t, p.Stop())
			s.wantRefusedVolume(p, earlier, kv.NewestLevel)
			s.retry("a leader", func(ctx context.Context) error { return s.client.Ping(ctx).Err() })
			data.Check(t, sampleDatabase(t, s.Clients()))
		})
	}
}
