package integration

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// endsAtLevelDocuments reports whether the last release's newest level is kv.LevelDocuments.
func endsAtLevelDocuments(t *testing.T) bool {
	levels, _ := os.ReadFile(filepath.Join(lastRelease(t), "internal/kv/format_level.go"))
	return strings.Contains(string(levels), "NewestLevel = LevelDocuments")
}

// knowsLevelSites reports whether the last release is 0.6.0 or later.
func knowsLevelSites(t *testing.T) bool { return knowsDocuments(t) && !endsAtLevelDocuments(t) }

// releaseAtLevelDocuments returns the binaries of the last release. It skips the test unless that release's
// newest level is kv.LevelDocuments.
func releaseAtLevelDocuments(t *testing.T) testbed.Binaries {
	t.Helper()
	if !endsAtLevelDocuments(t) {
		t.Skip("that release has another format level")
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

// A new store with one process of release 0.5.0 has JSON. It keeps that level after the upgrade of that process,
// and so admits the release again, until the operator raises the level.
func TestLastReleaseKeepsANewStoreAtItsLevel(t *testing.T) {
	old := releaseAtLevelDocuments(t)
	t.Parallel()
	for _, routers := range selectLayouts(3, 1) {
		name := map[int]string{1: "server", 3: "router"}[routers]
		t.Run(name, func(t *testing.T) {
			s := defineStore(t, testbed.Config{Routers: routers, Flags: timings})
			p, earlier := s.Servers[2], old.Server
			if routers > 1 {
				p, earlier = s.Routers[2], old.Router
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
				awaitCaughtUp()
			}
			p.Binary = earlier
			require.NoError(t, s.StartInSync(s.ctx))
			refusal := "UPGRADE search, Bloom filters and standby sites need release 0.6.0 or later on " + name + " 2;"
			s.awaitDsctl("upgrade-format", refusal)
			documents := sampledata.Documents("new")
			documents.Write(t, sampleDatabase(t, s.Clients()))

			restartAs(current)
			s.awaitDsctl("status", "format: level 2")
			restartAs(earlier)
			s.awaitReportedRelease(kv.LevelDocuments.Traits().Release)
			s.awaitDsctl("upgrade-format", refusal)
			restartAs(current)
			s.upgradeFormat()
			awaitCaughtUp()
			require.NoError(t, p.Stop())
			s.wantRefusedVolume(p, earlier, kv.LevelSites)
			s.retry("a leader", func(ctx context.Context) error { return s.client.Ping(ctx).Err() })
			documents.Check(t, sampleDatabase(t, s.Clients()))
		})
	}
}
