package transfer

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// scratch is a file without a name: nothing is left behind, however the program ends.
type scratch struct {
	*os.File
	shared bool // its disk has other work: a tenth of it stays free
	until  int64
	size   int64
}

// newScratch makes one in a folder; "" is the folder for temporary files.
func newScratch(dir string) (*scratch, error) {
	s := &scratch{shared: dir == ""}
	if s.shared {
		dir = os.TempDir()
	}
	f, err := os.CreateTemp(dir, ".dsctl-*")
	if err != nil && s.shared {
		return nil, fmt.Errorf("%w: name a folder with room for all keys in TMPDIR", err)
	} else if err != nil {
		return nil, err
	}
	s.File = f
	return s, os.Remove(f.Name())
}

// lookEvery is how many bytes are written between two looks at how full the disk is.
const lookEvery = 16 << 20

var errCrowded = errors.New("there is no room for a copy of all keys: name a folder on another disk in TMPDIR")

func (s *scratch) Write(p []byte) (int, error) {
	if s.size += int64(len(p)); s.shared && s.size > s.until {
		s.until = s.size + lookEvery
		if u, err := hostfs.FS.GetDiskUsage(filepath.Dir(s.Name())); err == nil && u.AvailBytes < u.TotalBytes/10 {
			return 0, errCrowded
		}
	}
	return s.File.Write(p)
}
