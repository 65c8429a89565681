package integration

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/sampledata"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// releaseWithCommand returns the binaries of the last release. It skips the test if their dsctl lacks the
// command.
func releaseWithCommand(t *testing.T, command string) testbed.Binaries {
	t.Helper()
	old := binariesOf(lastRelease(t))
	if !strings.Contains(help(t, old.Dsctl), "\n  "+command+" ") {
		t.Skipf("the release has no dsctl %s", command)
	}
	return old
}

// A backup job is upgraded before or after its store. The store's own dsctl restores the job's dumps.
func TestBackupsWithTheLastRelease(t *testing.T) {
	old := releaseWithCommand(t, "backup")
	t.Parallel()
	for name, c := range map[string]struct{ job, store testbed.Binaries }{
		"old dsctl":  {job: old, store: binaries},
		"old router": {job: binaries, store: old},
	} {
		t.Run(name, func(t *testing.T) {
			s := defineStore(t, testbed.Config{Binaries: c.store, Routers: 1})
			require.NoError(t, s.StartInSync(s.ctx))
			data := typesOfLastRelease(t, "saved")
			data.Write(t, sampleDatabase(t, s.Clients()))
			sendCommands(t, s.Clients(), "SET key value EXAT 4102444800")

			path := filepath.Join(t.TempDir(), "backup.rdb")
			runDsctl(t, c.job, "--addr", s.Clients(), "backup", path)
			restored := restoreToNewStore(t, c.store, path)
			data.Check(t, sampleDatabase(t, restored))
			expectReplies(t, restored, 0, map[string]string{"GET key": "value", "EXPIRETIME key": "4102444800"})
		})
	}
}

// Each release opens the other's volume and continues its archive, and both restore the result.
func TestContainerUpgradeAndBack(t *testing.T) {
	old := releaseWithCommand(t, "archive")
	t.Parallel()
	dir := t.TempDir()
	var written []*sampledata.Set
	checkWritten := func(address string) {
		db := sampleDatabase(t, address)
		for _, data := range written {
			data.Check(t, db)
		}
	}
	runStage := func(name string, b testbed.Binaries) {
		c := startContainer(t, b, dir)
		checkWritten(c.address)
		data := typesOfLastRelease(t, name)
		data.Write(t, sampleDatabase(t, c.address))
		written = append(written, data)
		c.awaitArchived(name)
		sendCommands(t, c.address, "SAVE")
		require.NoError(t, c.Stop())
	}
	runStage("original", old)
	runStage("upgraded", binaries)
	runStage("downgraded", old)
	runStage("returned", binaries)

	archive := filepath.Join(dir, "archive")
	for _, b := range []testbed.Binaries{old, binaries} {
		runDsctl(t, b, "archive", "verify", archive)
		checkWritten(restoreToNewStore(t, b, archive))
	}
}
