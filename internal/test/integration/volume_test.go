package integration

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestWipedVolume(t *testing.T) {
	tell(t, func(s *story) {
		s.Servers[1].Kill()
		must(s.T, os.RemoveAll(s.Servers[1].Dir))
		s.progress()
		s.start(1)
		s.says(s.Router, "server was wiped")
		s.inSync()
	})
}

func TestVolumeOfAnotherNumber(t *testing.T) {
	tell(t, func(s *story) {
		s.Servers[1].Kill()
		s.Servers[2].Kill()
		own := s.Servers[1].Dir
		s.Servers[1].Dir = s.Servers[2].Dir
		s.start(1)
		s.says(s.Servers[1], "mount the volume of that number")
		s.progress()
		must(s.T, s.Servers[1].Stop())
		s.Servers[1].Dir = own
		s.start(1, 2)
		s.inSync()
	})
}

func TestOldVolumeRestored(t *testing.T) {
	tell(t, func(s *story) {
		dir := s.Servers[0].Dir
		must(s.T, s.Servers[0].Stop())
		must(s.T, os.CopyFS(dir+"-backup", os.DirFS(dir)))
		s.start(0)
		s.inSync()
		s.progress()
		s.Servers[0].Kill()
		s.progress()
		must(s.T, os.RemoveAll(dir))
		must(s.T, os.Rename(dir+"-backup", dir))
		s.start(0)
		s.says(s.Router, "server was rolled back")
		s.inSync()
	})
}

func TestTornLog(t *testing.T) {
	tell(t, func(s *story) {
		s.progress()
		s.Servers[2].Kill()
		s.cutLogs(s.Servers[2].Dir)
		s.progress()
		s.start(2)
		s.says(s.Router, "server was rolled back")
		s.inSync()
	})
}

// cutLogs takes the last third of what the log has last, as if the disk had lied about its syncs.
func (s *story) cutLogs(dir string) {
	s.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "*.log"))
	must(s.T, err)
	slices.Sort(logs)
	for _, name := range slices.Backward(logs) {
		data, err := os.ReadFile(name)
		must(s.T, err)
		if written := len(bytes.TrimRight(data, "\x00")); written > 0 {
			must(s.T, os.Truncate(name, int64(written*2/3)))
			return
		}
	}
}

func TestMissingFile(t *testing.T) {
	tell(t, func(s *story) {
		p := s.Servers[2]
		p.Kill()
		must(s.T, os.Remove(filepath.Join(p.Dir, "heads")))
		s.start(2)
		s.says(p, "if all other servers are in sync (DS SERVERS), empty it")
		s.ends(p)
		must(s.T, os.RemoveAll(p.Dir))
		s.start(2)
		s.inSync()
	})
}
