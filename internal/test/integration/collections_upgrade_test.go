package integration

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/robustness"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// awaitRefusedCollection waits until the write of a hash fails with an error that names the process.
func (s *scenario) awaitRefusedCollection(process string) {
	s.Helper()
	s.until("a hash is refused because of "+process, func(ctx context.Context) (bool, string) {
		s.replaceOutdatedLeader()
		err := s.client.HSet(ctx, "first", "field", 1).Err()
		if err == nil {
			s.Fatalf("a collection was written although %s is outdated", process)
		}
		return strings.HasPrefix(err.Error(), "UPGRADE") && strings.Contains(err.Error(), process), err.Error()
	})
}

// writeFirstCollection writes a hash whose pages reach every server.
func (s *scenario) writeFirstCollection() {
	s.Helper()
	var fields []any
	for i := range 500 {
		fields = append(fields, i, strings.Repeat("x", 200))
	}
	s.retry("a collection is written", func(ctx context.Context) error {
		return s.client.HSet(ctx, "first", fields...).Err()
	})
}

// wantRefusedVolume starts an earlier release on a stopped process's volume, and expects it to exit. Release
// 0.1.0 does not read the format marker, so a server of it gives another reason.
func (s *scenario) wantRefusedVolume(p *testbed.Program, binary string, level kv.FormatLevel) {
	s.Helper()
	current := p.Binary
	p.Binary = binary
	require.NoError(s.T, p.Start())
	if strings.Contains(binary, "router") || knowsGroups(s.T) {
		s.awaitLog(p, "written by release "+level.Traits().Release+" or later")
	} else {
		s.awaitLog(p, "damaged")
	}
	p.Kill()
	p.Binary = current
}

// wantRefusedServer replaces a running server by an earlier release on an empty volume, and expects the router to
// refuse it. Then it restores the server.
func (s *scenario) wantRefusedServer(n int, binary string) {
	s.Helper()
	p := s.Servers[n]
	require.NoError(s.T, p.Stop())
	volume, current := p.Dir, p.Binary
	p.Binary, p.Dir = binary, s.TempDir()
	s.start(n)
	s.awaitLog(p, "upgrade it to the router's release")
	p.Kill()
	p.Binary, p.Dir = current, volume
	s.start(n)
	s.awaitInSync()
}

// upgradeAllButRouter2 upgrades the other processes of a store with three routers, and lets router 0 lead.
func (s *scenario) upgradeAllButRouter2() {
	s.Helper()
	s.replaceServers(binaries)
	s.moveLead(2)
	s.restartRouter(0, binaries.Router, false)
	s.restartRouter(1, binaries.Router, false)
	s.moveLead(0)
}

// replaceOutdatedLeader lets router 0 lead if an earlier release does. On a busy machine that one may win an
// election at any time.
func (s *scenario) replaceOutdatedLeader() {
	s.Helper()
	if len(s.Routers) > 1 && s.leader().Binary != binaries.Router {
		require.NoError(s.T, s.MoveLead(s.ctx, 0))
	}
}

// wantRefusedRouters expects router 0, which leads, to refuse an earlier release, and that release to refuse the
// followers' volumes.
func (s *scenario) wantRefusedRouters(binary string, level kv.FormatLevel) {
	s.Helper()
	require.NoError(s.T, s.Routers[2].Stop())
	s.Routers[2].Binary = binary
	require.NoError(s.T, os.RemoveAll(s.Routers[2].Dir))
	require.NoError(s.T, s.Routers[2].Start())
	s.awaitLog(s.Routers[0], "refused a router that must be upgraded")
	s.restartRouter(2, binaries.Router, false)
	for _, p := range s.Routers[1:] { // 1 has the level from the log, and 2 from a snapshot
		require.NoError(s.T, p.Stop())
		s.wantRefusedVolume(p, binary, level)
		require.NoError(s.T, p.Start())
		s.routersCaughtUp()
	}
}

// knowsGroups reports whether the last release is 0.2.0 or later.
func knowsGroups(t *testing.T) bool {
	return strings.Contains(help(t, binariesOf(lastRelease(t)).Router), "--routers")
}

// knowsCollections reports whether the last release is 0.3.0 or later.
func knowsCollections(t *testing.T) bool {
	_, err := os.Stat(filepath.Join(lastRelease(t), "internal/kv/tree"))
	return err == nil
}

// typesOfLastRelease returns keys of every type that the last release has, other than plain strings.
func typesOfLastRelease(t *testing.T, prefix string) *sampledata.Set {
	data := new(sampledata.Set)
	if knowsCollections(t) {
		data.Add(sampledata.AllTypes(prefix))
	}
	if knowsDocuments(t) {
		data.Add(sampledata.Documents(prefix))
	}
	if knowsLevelSites(t) {
		data.Add(sampledata.LevelSites(prefix))
	}
	return data
}

// exchangeAllTypes writes data of every type, replaces programs, and reads the data. With a release that has
// only strings, it just replaces the programs.
func (s *scenario) exchangeAllTypes(prefix string, replace func()) {
	s.Helper()
	if !knowsCollections(s.T) {
		replace()
		return
	}
	data := typesOfLastRelease(s.T, prefix)
	data.Write(s, sampleDatabase(s.T, s.Clients()))
	replace()
	db := sampleDatabase(s.T, s.Clients())
	data.Check(s, db)
	data.Delete(s, db)
}

// The first collection waits for the last server's upgrade. Afterwards there is no way back.
func TestLastReleaseAndFirstCollection(t *testing.T) {
	old := binariesOf(lastRelease(t))
	if knowsCollections(t) {
		t.Skip("that release has collections")
	}
	t.Parallel()
	startStore(t, old, 1).underLoad(robustness.Scenario{}, func(s *scenario) {
		s.replaceRouter(binaries)
		s.awaitRefusedCollection("server 0, server 1, server 2")
		s.replaceServers(binaries)
		s.writeFirstCollection()
		s.awaitInSync()

		require.NoError(s.T, s.Servers[1].Stop())
		s.wantRefusedVolume(s.Servers[1], old.Server, kv.LevelCollections)
		s.start(1)
		s.awaitInSync()
		s.wantRefusedServer(1, old.Server) // it ends in sync: release 0.1.0 would stop at a collection's hint, with another error

		require.NoError(s.T, s.Router.Stop())
		s.wantRefusedVolume(s.Router, old.Router, kv.LevelCollections)
		s.startRouter()
		s.awaitInSync()
		if n, err := s.client.HLen(s.ctx, "first").Result(); n != 500 {
			s.Errorf("the hash has %d fields: %v", n, err)
		}
		require.NoError(s.T, s.client.Del(s.ctx, "first").Err())
	})
}

// The first collection also waits for the last of three routers.
func TestLastReleaseRouterAndFirstCollection(t *testing.T) {
	old := binariesOf(lastRelease(t))
	if !knowsGroups(t) || knowsCollections(t) {
		t.Skip("that release has one router, or collections")
	}
	t.Parallel()
	startStore(t, old, 3).underLoad(robustness.Scenario{RegistersOnly: true}, func(s *scenario) {
		s.upgradeAllButRouter2()
		s.awaitRefusedCollection("router 2")
		s.restartRouter(2, binaries.Router, false)
		s.writeFirstCollection()
		s.routersCaughtUp()
		s.wantRefusedRouters(old.Router, kv.LevelCollections)
		require.NoError(t, s.client.Del(s.ctx, "first").Err())
	})
}
