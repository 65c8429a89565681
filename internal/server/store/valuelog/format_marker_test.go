//go:build !race

package valuelog_test

import (
	"io"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// readMarker returns the contents of the volume's format marker, or "" if there is none.
func readMarker(t *testing.T, fs vfs.FS) string {
	t.Helper()
	f, err := fs.Open("volume/format")
	if err != nil {
		return ""
	}
	defer f.Close()
	text, err := io.ReadAll(f)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// On a full disk, a layout entry is written only after the marker says format 2.
func TestSetLayoutOnFullDisk(t *testing.T) {
	for name, c := range map[string]struct{ hasMarker, deletingHelps, succeeds bool }{
		"the marker is overwritten":  {hasMarker: true, succeeds: true},
		"a spare segment is deleted": {deletingHelps: true, succeeds: true},
		"no space can be freed":      {},
	} {
		t.Run(name, func(t *testing.T) {
			mem, disk := vfs.NewMem(), &faultInjector{with: syscall.ENOSPC}
			disk.which = func(op errorfs.Op) bool {
				if c.deletingHelps && op.Kind == errorfs.OpRemove && strings.HasSuffix(op.Path, ".log") {
					disk.broken.Store(false)
				}
				return op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "format")
			}
			disk.broken.Store(!c.hasMarker) // Open tolerates a full disk
			s, err := valuelog.Open("volume", valuelog.Options{FS: errorfs.Wrap(mem, disk), Synchronous: true})
			if err != nil {
				t.Fatal(err)
			}
			for range 10 { // fill the reserve of segments
				s.Capacity()
			}
			disk.broken.Store(true)
			if _, err := s.SetLayout([]byte("layout")); (err == nil) != c.succeeds {
				t.Errorf("SetLayout: %v", err)
			}
			if marker := readMarker(t, mem); strings.HasPrefix(marker, "server 2 ") != c.succeeds {
				t.Errorf("the marker is %q", marker)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = open(t, mem)
			defer s.Close()
			if (len(s.Layout()) > 0) != c.succeeds {
				t.Errorf("the layout after reopening is %q", s.Layout())
			}
		})
	}
}
