package scratch

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
)

// File is an unlinked temporary file, so nothing is left behind however the process exits.
type File struct {
	*os.File
	shared    bool // in the shared temporary directory, where a tenth of the disk must stay free
	nextCheck int64
	size      int64
}

// New creates a File in dir; "" selects the temporary directory.
func New(dir string) (*File, error) {
	s := &File{shared: dir == ""}
	if s.shared {
		dir = os.TempDir()
	}
	f, err := os.CreateTemp(dir, ".dsctl-*")
	if err != nil && s.shared {
		return nil, fmt.Errorf("%w: set TMPDIR to a directory with enough free space", err)
	} else if err != nil {
		return nil, err
	}
	s.File = f
	return s, os.Remove(f.Name())
}

// diskCheckBytes is how many bytes are written between two checks of the free disk space.
const diskCheckBytes = 16 << 20

var errNoSpace = errors.New("not enough disk space for a temporary copy of the data: set TMPDIR to a directory on another disk")

// Write implements io.Writer.
func (s *File) Write(p []byte) (int, error) {
	if err := s.checkGrowth(int64(len(p))); err != nil {
		return 0, err
	}
	return s.File.Write(p)
}

// checkGrowth counts bytes that are about to be added, and fails if a shared disk is nearly full.
func (s *File) checkGrowth(bytes int64) error {
	s.size += bytes
	if !s.shared || s.size <= s.nextCheck {
		return nil
	}
	s.nextCheck = s.size + diskCheckBytes
	u, err := hostfs.FS.GetDiskUsage(filepath.Dir(s.Name()))
	if err == nil && u.AvailBytes < u.TotalBytes/10 {
		return errNoSpace
	}
	return nil
}

// ReadFrom implements io.ReaderFrom with Write. The method of os.File would skip the check of free space.
func (s *File) ReadFrom(r io.Reader) (int64, error) { return io.Copy(struct{ io.Writer }{s}, r) }
