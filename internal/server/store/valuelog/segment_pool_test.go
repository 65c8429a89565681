package valuelog

import (
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/distributedstorage/ds/internal/test/require"
)

// A segment that cannot be recycled is deleted, so that its space is available for a new one.
func TestFailedRecyclingFreesSpace(t *testing.T) {
	for name, failing := range map[string]errorfs.OpKind{"rename": errorfs.OpRename, "reopen": errorfs.OpOpen} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			pool := segmentPool{fs: mem, dir: "/"}
			spare, err := pool.createSegment(1, 1024, nil, false)
			require.NoError(t, err)
			pool.fs = errorfs.Wrap(mem, errorfs.InjectorFunc(func(op errorfs.Op) error {
				if op.Kind == failing {
					return syscall.ENOSPC
				}
				return nil
			}))
			if _, err := pool.createSegment(2, 1024, spare, false); err == nil {
				t.Fatal("createSegment succeeded")
			}
			if names, err := mem.List("/"); err != nil || len(names) > 0 {
				t.Errorf("files that the pool no longer tracks: %v, %v", names, err)
			}
		})
	}
}

// fullSyncFile counts the calls of SyncTo, which are full syncs as on XFS.
type fullSyncFile struct {
	vfs.File
	syncs int
}

func (f *fullSyncFile) SyncTo(int64) (bool, error) {
	f.syncs++
	return true, nil
}

func TestZeroFillLimitsFullSyncs(t *testing.T) {
	file, err := vfs.NewMem().Create("segment", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	f := &fullSyncFile{File: file}
	if err := allocate(f, 0, 3*fullSyncBytes, true); err != nil || f.syncs != 3 {
		t.Errorf("%d syncs, want 3 (error: %v)", f.syncs, err)
	}
}
