package integration

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestWipedVolume(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.Servers[1].Kill()
		require.NoError(s.T, os.RemoveAll(s.Servers[1].Dir))
		s.awaitProgress()
		s.start(1)
		s.awaitLog(s.Router, "server was wiped")
		s.awaitInSync()
	})
}

func TestVolumeOfAnotherNumber(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.Servers[1].Kill()
		s.Servers[2].Kill()
		own := s.Servers[1].Dir
		s.Servers[1].Dir = s.Servers[2].Dir
		s.start(1)
		s.awaitLog(s.Servers[1], "mount the volume that belongs to that number")
		s.awaitProgress()
		require.NoError(s.T, s.Servers[1].Stop())
		s.Servers[1].Dir = own
		s.start(1, 2)
		s.awaitInSync()
	})
}

func TestOldVolumeRestored(t *testing.T) {
	runScenario(t, func(s *scenario) {
		dir := s.Servers[0].Dir
		require.NoError(s.T, s.Servers[0].Stop())
		require.NoError(s.T, os.CopyFS(dir+"-backup", os.DirFS(dir)))
		s.start(0)
		s.awaitInSync()
		s.awaitProgress()
		s.Servers[0].Kill()
		s.awaitProgress()
		require.NoError(s.T, os.RemoveAll(dir))
		require.NoError(s.T, os.Rename(dir+"-backup", dir))
		s.start(0)
		s.awaitLog(s.Router, "server was rolled back")
		s.awaitInSync()
	})
}

func TestTornLog(t *testing.T) {
	runScenario(t, func(s *scenario) {
		s.awaitProgress()
		s.Servers[2].Kill()
		s.truncateLog(s.Servers[2].Dir)
		s.awaitProgress()
		s.start(2)
		s.awaitLog(s.Router, "server was rolled back")
		s.awaitInSync()
	})
}

// truncateLog removes the last third of the newest log segment, as if the disk had lost synced data.
func (s *scenario) truncateLog(dir string) {
	s.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	require.NoError(s.T, err)
	slices.Sort(logs)
	for _, name := range slices.Backward(logs) {
		data, err := os.ReadFile(name)
		require.NoError(s.T, err)
		if written := len(bytes.TrimRight(data, "\x00")); written > 0 {
			require.NoError(s.T, os.Truncate(name, int64(written*2/3)))
			return
		}
	}
}

func TestMissingFile(t *testing.T) {
	runScenario(t, func(s *scenario) {
		p := s.Servers[2]
		p.Kill()
		require.NoError(s.T, os.Remove(filepath.Join(p.Dir, "heads")))
		s.start(2)
		s.awaitLog(p, "if all other servers are in sync (DS SERVERS), empty it")
		s.until("the server exits", func(context.Context) (bool, string) { return !p.Running(), "it runs" })
		require.NoError(s.T, os.RemoveAll(p.Dir))
		s.start(2)
		s.awaitInSync()
	})
}
